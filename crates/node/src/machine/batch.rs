//! A connection's commands and transactions, executed in order.

use super::{Keys, Replies, Stage};
use crate::proposal::Item;
use crate::tables::{may_add, out_of_memory};
use crate::user::User;
use data::script::{Caller, Denial, is_script, publishes};
use data::{Context, Db, Spec, Transaction, Unready};
use stdx::{Bytes, Edition, Prng};
use wire::resp::{Args, Reply};

impl Item {
    /// The keys that must not have changed, and the modify index seen.
    pub(crate) fn watches(&self) -> &[(Bytes, u64)] {
        if let Item::Exec { watches, .. } = self { watches } else { &[] }
    }

    /// The commands of the item.
    pub fn commands(&self) -> impl Iterator<Item = &Args> {
        match self {
            Item::Command(args) => core::slice::from_ref(args).iter(),
            Item::Exec { commands, .. } | Item::Effects { commands, .. } => commands.iter(),
            Item::Index | Item::Caller(_) => [].iter(),
        }
    }

    /// The first key that each command names, if it names any: good enough for a hint.
    pub(crate) fn named(items: &[Item]) -> impl Iterator<Item = &[u8]> {
        items.iter().flat_map(Item::commands).filter_map(|args| args.try_get(1))
    }

    /// Of a batch with scripts: where [`Item::Caller`] stands, and whom it names.
    pub(crate) fn caller(items: &[Item]) -> Option<(usize, Option<&User>)> {
        match items {
            [Item::Caller(user), ..] => Some((0, user.as_deref())),
            [Item::Index, Item::Caller(user), ..] => Some((1, user.as_deref())),
            _ => None,
        }
    }

    /// Whether it is run though memory is full: many scripts only release a lock, or take from a queue.
    fn is_tried(&self, edition: Edition) -> bool {
        edition >= Edition::Sixteenth && matches!(self, Item::Command(args) if is_script(args))
    }

    fn effects(effects: Vec<(u64, Args)>, reply: Reply) -> Item {
        let (seeds, commands) = effects.into_iter().unzip();
        Item::Effects { commands, seeds, reply: Box::new(reply) }
    }

    fn watches_hold(&self, db: &Db, cx: Context) -> bool {
        /// Of more keys it would take too long to find out who was removed.
        const FEW: usize = 1024;
        let are_few = self.watches().len() <= FEW;
        self.watches().iter().all(|(key, seen)| {
            db.modified(key, cx.now_ms) == *seen || are_few && db.has_stayed_absent(key, *seen)
        })
    }

    /// `Err` if it was taken back.
    fn execute(
        &self,
        db: &mut Db,
        cx: Context,
        mut run: impl FnMut(&mut Db, Context, &Args) -> Reply,
    ) -> Result<Reply, Reply> {
        Ok(match self {
            Item::Command(args) => run(db, cx, args),
            Item::Index => Reply::int(cx.index),
            Item::Caller(_) => Reply::Null,
            Item::Exec { .. } if !self.watches_hold(db, cx) => Reply::NullArray,
            Item::Exec { commands, .. } => Transaction::execute(db, seeded(cx, commands), run)?,
            Item::Effects { commands, seeds, reply } => {
                for (args, seed) in commands.iter().zip(seeds).filter(|(it, _)| !publishes(it)) {
                    run(db, Context { seed: *seed, ..cx }, args);
                }
                Reply::clone(reply)
            }
        })
    }

    fn read(
        &self,
        db: &Db,
        cx: Context,
        mut run: impl FnMut(Context, &Args) -> Result<Reply, Unready>,
    ) -> Result<Reply, Unready> {
        match self {
            Item::Command(args) => run(cx, args),
            Item::Index => Ok(Reply::int(cx.index)),
            Item::Caller(_) | Item::Effects { .. } => Ok(Reply::Null),
            Item::Exec { .. } if !self.watches_hold(db, cx) => Ok(Reply::NullArray),
            Item::Exec { commands, .. } => {
                let mut all = Transaction::new(db, commands.len());
                for (cx, args) in seeded(cx, commands) {
                    if !all.goes_on(db) {
                        break;
                    }
                    all.push(db, args, run(all.context(db, cx), args)?);
                    if let Err(refusal) = db.work().check() {
                        return Ok(refusal);
                    }
                }
                Ok(all.reply())
            }
        }
    }
}

/// Each with a seed of its own, which follows from the one before.
fn seeded<T>(mut cx: Context, all: &[T]) -> impl ExactSizeIterator<Item = (Context, &T)> + Clone {
    all.iter().map(move |one| {
        let own = cx;
        cx.seed = Prng::new(cx.seed).next_u64();
        (own, one)
    })
}

fn permit(
    user: Option<&User>,
    edition: Edition,
) -> impl Fn(&'static Spec, &Args) -> Result<(), Denial> {
    /// So much of a key's name is told: refusals are remembered with the replies.
    const TOLD: usize = 128;
    move |spec, args| {
        let checked = user.map_or(Ok(()), |user| user.check(spec, args, edition));
        checked.map_err(|denied| Denial {
            reason: denied.to_string(),
            object: denied.object(spec, args).chars().take(TOLD).collect(),
        })
    }
}

/// The reply to [`Item::Caller`].
fn denials(caller: &Caller<'_>) -> Reply {
    let told = |it: &Denial| (Reply::bulk(&it.reason), Reply::bulk(&it.object));
    Reply::Pairs(caller.denials.iter().map(told).collect())
}

impl Keys {
    /// Executes items until their replies are long or much is done; those that add are refused if memory is `full`.
    pub(super) fn batch(
        &mut self,
        cx: Context,
        (items, full): (&[Item], bool),
        published: &mut Vec<Args>,
        stage: Option<&mut Stage>,
    ) -> Vec<Reply> {
        if Item::caller(items).is_some() {
            return self.scripted(cx, (items, full), published, stage);
        }
        let mut replies = Replies::new(items.len(), &self.db);
        for (cx, item) in seeded(cx, items) {
            if replies.full() || self.db.has_done_enough() {
                break;
            }
            if full && item.may_add(self.db.edition()) {
                replies.push(out_of_memory(item));
                continue;
            }
            replies.push(item.execute(&mut self.db, cx, data::execute).unwrap_or_else(|it| it));
            if !self.waiters.is_empty() {
                item.commands().for_each(|args| self.serve(cx, args));
            }
            if let Item::Effects { commands, .. } = item {
                published.extend(commands.iter().filter(|args| publishes(args)).cloned());
            }
        }
        replies.list
    }

    /// A batch with scripts. On a stage it leaves there the items that do the same without any.
    fn scripted(
        &mut self,
        cx: Context,
        (items, full): (&[Item], bool),
        published: &mut Vec<Args>,
        mut stage: Option<&mut Stage>,
    ) -> Vec<Reply> {
        let (at, user) = Item::caller(items).expect("it has scripts");
        let edition = self.db.edition();
        let permit = permit(user, edition);
        let adds = |spec: &Spec, args: &Args| may_add(spec, args, edition);
        let mut caller = Caller::new(&permit, stage.as_ref().map(|stage| stage.budget));
        caller.refuses = full.then_some(&adds);
        let mut replies = Replies::new(items.len(), &self.db);
        for (cx, item) in seeded(cx, items) {
            let begun = replies.list.len() > at + 1;
            let enough = self.db.has_done_enough() || caller.budget.is_some_and(Stage::is_enough);
            if replies.full() || begun && enough {
                break;
            }
            let reply = match full && item.may_add(edition) && !item.is_tried(edition) {
                true => Ok(out_of_memory(item)),
                false => {
                    item.execute(&mut self.db, cx, |db, cx, args| caller.execute(db, cx, args))
                }
            };
            let reply = reply.inspect_err(|_| caller.effects.clear()).unwrap_or_else(|it| it);
            caller.spend(0, reply.weight());
            let effects = core::mem::take(&mut caller.effects);
            if let Some(stage) = &mut stage {
                // Who waits is served as the replicas will, which see the effects only.
                effects.iter().for_each(|(_, args)| self.serve(cx, args));
                let instead = || Item::effects(effects, reply.clone());
                stage.items.push(if *item == Item::Index { Item::Index } else { instead() });
            } else {
                item.commands().for_each(|args| self.serve(cx, args));
                published.extend(effects.into_iter().map(|(_, args)| args));
            }
            replies.push(reply);
        }
        replies.list[at] = denials(&caller);
        if let Some((stage, budget)) = stage.zip(caller.budget) {
            stage.items[at] = Item::effects(Vec::new(), denials(&caller));
            stage.budget = budget;
        }
        replies.list
    }

    /// Answers items that only read, until their replies are long or much is done.
    pub(super) fn read_batch(&self, cx: Context, items: &[Item]) -> Result<Vec<Reply>, Unready> {
        let Some((at, user)) = Item::caller(items) else {
            return self.read_all(cx, items, |cx, args| data::read(&self.db, cx, args));
        };
        let permit = permit(user, self.db.edition());
        let mut caller = Caller::new(&permit, None);
        let mut replies = self.read_all(cx, items, |cx, args| caller.read(&self.db, cx, args))?;
        replies[at] = denials(&caller);
        Ok(replies)
    }

    fn read_all(
        &self,
        cx: Context,
        items: &[Item],
        mut run: impl FnMut(Context, &Args) -> Result<Reply, Unready>,
    ) -> Result<Vec<Reply>, Unready> {
        if items.len() > 1 {
            self.db.touch(Item::named(items));
        }
        let mut replies = Replies::new(items.len(), &self.db);
        for (cx, item) in seeded(cx, items) {
            if replies.full() || self.db.has_done_enough() {
                break;
            }
            replies.push(item.read(&self.db, cx, &mut run)?);
        }
        Ok(replies.list)
    }
}
