//! ATOLL BEATEN: where the latest wins, the values that lost. They are listed beside what stands now, and written again
//! if somebody wants them.

use crate::api::ConnId;
use crate::gateway::{Route, What};
use crate::proposal::{Item, Operation};
use crate::state::Node;
use leaderless::{Beaten, Leaderless};
use protocol::Effects;
use stdx::Now;
use wire::resp::{Args, Reply};

const USAGE: &str = "ERR usage: ATOLL BEATEN keyspace [REPLAY write]";

impl Node {
    /// ATOLL BEATEN keyspace [REPLAY write]: at any owner.
    pub(crate) fn beaten_command(
        &mut self,
        now: Now,
        id: ConnId,
        args: Args,
        out: &mut Effects<Node>,
    ) -> Result<(), Reply> {
        let replays = args.len() == 5 && args.is(3, "replay");
        if args.len() != 3 && !replays {
            return Err(Reply::err(USAGE));
        }
        let name = String::from_utf8_lossy(args.get(2)).into_owned();
        let owned = self.owned_here(&name)?;
        if !replays {
            let count: u64 = owned.iter().map(|core| core.beaten().0).sum();
            let rows = owned.iter().flat_map(|core| core.beaten().1.map(|it| row(core, it, now)));
            let reply = Reply::Array(core::iter::once(Reply::int(count)).chain(rows).collect());
            self.conn(id).reply(&reply);
            return Ok(());
        }
        let wanted = String::from_utf8_lossy(args.get(4)).into_owned();
        let all = owned.iter().flat_map(|core| core.beaten().1);
        let found: Vec<_> = all.filter(|it| format!("{:?}", it.dot) == wanted).collect();
        let Beaten { key, version, .. } = match found[..] {
            [it] => it.clone(),
            [] => {
                return Err(Reply::err(format!(
                    "ERR no write {wanted} among the last that lost in {name}"
                )));
            }
            // Each partition counts its writes by itself.
            _ => {
                return Err(Reply::err(format!(
                    "ERR several partitions of {name} have a write {wanted}: name one, as in {name}/0"
                )));
            }
        };
        let value = version
            .at(now.wall)
            .ok_or_else(|| Reply::err(format!("ERR write {wanted} has expired")))?;
        let expires = version.expires.map(|at| at.millis().to_string());
        let until = expires.iter().flat_map(|at| [b"PXAT", at.as_bytes()]);
        let set: Args = [&b"SET"[..], &key, value].into_iter().chain(until).collect();
        // The key may have changed hands since.
        let keyspace = name.split('/').next().unwrap_or_default();
        let group = match self.route_of(keyspace, data::lookup(b"set").expect("in the table"), &set)
        {
            Route::One(group) => group,
            Route::Refused(error) => return Err(error),
            _ => {
                self.wait_for_catalog(now, id, vec![args]);
                return Ok(());
            }
        };
        self.wait(now, id, What::Relay { write: true }, vec![args]);
        let operation = Operation::Batch(vec![Item::Command(set)]);
        self.send_parts(now, id, true, vec![(group, Vec::new(), operation)], out);
        Ok(())
    }

    /// The partitions of a keyspace where the latest wins, or the one that is named, as far as this node owns them.
    fn owned_here(&self, name: &str) -> Result<Vec<&Leaderless>, Reply> {
        let meant = |it: &str| it == name || it.split_once('/').is_some_and(|(all, _)| all == name);
        let members = self.quorums.members.iter().filter(|(_, it)| meant(&it.info.keyspace.name));
        let cores: Vec<&Leaderless> =
            members.filter_map(|(_, member)| member.core.versions()).collect();
        let Some(first) = cores.first() else {
            return Err(Reply::err(format!("ERR {name} is no keyspace with REPLICATION quorum")));
        };
        let owners: Vec<String> = first.members().owners.iter().map(|id| id.to_string()).collect();
        let owned: Vec<_> = cores.into_iter().filter(|core| core.is_owner()).collect();
        if owned.is_empty() {
            let owners = owners.join(", ");
            return Err(Reply::err(format!("ERR ask an owner of {name}: node {owners}")));
        }
        Ok(owned)
    }
}

/// `4.12 key lost stands`: the write, its key, what it wrote, and what is there now.
fn row(core: &Leaderless, beaten: &Beaten, now: Now) -> Reply {
    let known = core.look(&beaten.key);
    let latest = known.standing.values().max_by_key(|version| version.stamp);
    let stands = latest.and_then(|version| version.at(now.wall)).cloned();
    let lost = beaten.version.value.clone().expect("only values are kept");
    Reply::Array(vec![
        Reply::bulk(format!("{:?}", beaten.dot)),
        Reply::Bulk(beaten.key.clone()),
        Reply::Bulk(lost),
        stands.map_or(Reply::Null, Reply::Bulk),
    ])
}
