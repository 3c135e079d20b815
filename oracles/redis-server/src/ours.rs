//! Our side: a table in memory and one on disk, which must answer alike.

use data::{Context, Db, execute, outline};
use sim::SimDisk;
use stdx::Planted;
use storage::{Engine, EngineConfig, Needs, TableId};
use wire::resp::{Args, Reply};

/// So few bytes of the table on disk stay in memory that most commands load what they name.
const CACHE: u64 = 600;

pub(crate) struct Ours {
    pub(crate) db: Db,
    disk: Option<(Db, Engine<SimDisk>)>,
}

impl Ours {
    pub(crate) fn new(with_disk: bool, planted: Planted) -> Ours {
        let mut db = Db::default();
        db.listen(true);
        db.plant(planted);
        let disk = with_disk.then(|| {
            let config = EngineConfig { page_bytes: 1 << 20, outline, planted };
            let engine = Engine::new(SimDisk::new(), config).expect("an empty disk");
            (Db::on_disk(db.max_value(), TableId { group: 1, serial: 1 }, planted), engine)
        });
        Ours { db, disk }
    }

    pub(crate) fn execute(&mut self, cx: Context, command: &Args) -> Reply {
        let reply = execute(&mut self.db, cx, command);
        let Some((db, engine)) = &mut self.disk else { return reply };
        let mut needs = Needs::default();
        db.needs(command, cx.seed, &mut needs);
        while db.prepare(needs.clone(), cx.now_ms, &mut Vec::new).is_err() {
            carry_out(db, engine);
        }
        assert_eq!(execute(db, cx, command), reply, "on disk and in memory: {command:?}");
        db.trim(CACHE);
        carry_out(db, engine);
        reply
    }
}

fn carry_out(db: &mut Db, engine: &mut Engine<SimDisk>) {
    for ask in db.take_asks() {
        let answers = engine.carry_out(ask).expect("a disk without faults");
        answers.into_iter().for_each(|answer| _ = db.answer(answer));
    }
}
