//! The bytes of everything that goes to disk or to a peer: they never change under the same kind and version.
//! `UPDATE=1 cargo test -p node golden` writes them anew; a line that changes is a format that breaks.
#![expect(clippy::disallowed_methods, reason = "UPDATE=1 is the one switch of this test")]

use crate::api::Address;
use crate::backup::{Export, Logged, Place};
use crate::catalog::{Catalog, Change, Cut, NodeChange, Nodes, Refusal};
use crate::clocks::Reading;
use crate::contract::Contract;
use crate::group::Asker;
use crate::invitation::{Cluster, Founding};
use crate::leaders::Standing;
use crate::machine::Machine;
use crate::message::{Content, Identity, Lost, Packet, Record, Replica};
use crate::moves::Moves;
use crate::progress::Held;
use crate::progress::Sending;
use crate::proposal::{Body, Item, Operation, Outcome, Proposal, Session};
use crate::replay::Replay;
use crate::restore::Load;
use crate::{Given, Piece, Question};
use placement::Slice;
use stdx::{Bytes, Duration, Edition, Instant, NodeId, Planted, Position, WallClock};
use storage::TableId;
use wire::Wire;
use wire::resp::{Args, Reply};

const TABLE: TableId = TableId { group: 1, serial: 1 };

fn args(line: &str) -> Args {
    line.split(' ').map(str::as_bytes).collect()
}

fn bytes(text: &str) -> Bytes {
    Bytes::from(text.as_bytes())
}

fn body(operation: Operation) -> Body {
    let session = Session { node: NodeId(2), life: 3, sequence: 300, low_water: 299 };
    Body { session: Some(session), epoch: 4, operation }
}

fn pure() -> Change {
    Change::CreatePure { name: "account".into(), contract: Contract::default() }
}

/// Of three partitions, cut by hand.
fn parted() -> Contract {
    crate::contract::parse(&["PARTITION BY range AT f,m"], 3).expect("valid")
}

fn operations() -> Vec<(&'static str, Operation)> {
    let exec = Item::Exec { watches: vec![(bytes("k"), 9)], commands: vec![args("INCR k")] };
    let reply = Box::new(Reply::Int(2));
    let effects = Item::Effects { commands: vec![args("INCR k")], seeds: vec![7], reply };
    let name = || String::from("account");
    let create = Change::Create { name: name(), contract: Contract::default() };
    let refusal = Refusal { epoch: 5, keys: 6, holder: "default".into() };
    vec![
        ("batch", Operation::Batch(vec![Item::Command(args("SET k v")), exec])),
        ("tick", Operation::Tick),
        ("fence", Operation::Fence { name: name(), epoch: 5 }),
        ("create", Operation::Catalog(Box::new(create))),
        ("activate", Operation::Catalog(Box::new(Change::Activate { name: name(), epoch: 5 }))),
        ("refuse", Operation::Catalog(Box::new(Change::Refuse { name: name(), refusal }))),
        ("count", Operation::CountPrefix { name: name(), cursor: 7 }),
        ("modified", Operation::Modified(vec![bytes("k")])),
        ("barrier", Operation::Barrier),
        ("create pure", Operation::Catalog(Box::new(pure()))),
        ("mix", Operation::Catalog(Box::new(Change::Mix { name: name() }))),
        ("batch full", Operation::BatchFull(vec![Item::Command(["get", "a"].iter().collect())])),
        ("batch with index", Operation::Batch(vec![Item::Index, Item::Command(args("GET k"))])),
        ("batch with caller", Operation::Batch(vec![Item::Caller(Some(Box::default()))])),
        ("batch of effects", Operation::Batch(vec![effects])),
    ]
    .into_iter()
    .chain(backups())
    .chain(moves())
    .chain(nodes())
    .chain(cuts())
    .chain(waits())
    .chain(around_the_silent())
    .chain([("rewind", Operation::Rewind { to: WallClock(7) })])
    .collect()
}

/// What backups and restores say.
fn backups() -> Vec<(&'static str, Operation)> {
    let name = || String::from("account");
    let sealed = Change::CreateSealed { name: name(), contract: Contract::default() };
    let after = Place { index: 7, term: 2, tail: 9 };
    let chunk = Load::Chunk {
        backup: 5,
        seq: 0,
        time: WallClock(6),
        fences: vec![(name(), 3)],
        bytes: bytes("keys"),
    };
    vec![
        ("create sealed", Operation::Catalog(Box::new(sealed))),
        ("open", Operation::Catalog(Box::new(Change::Open { name: name() }))),
        ("raise", Operation::Catalog(Box::new(Change::Raise { level: 1 }))),
        ("load chunk", Operation::Load(chunk)),
        ("load whole", Operation::Load(Load::Whole { backup: 5, chunks: 1 })),
        ("loaded", Operation::Loaded),
        ("export begin", Operation::Export(Export::Begin { backup: 5 })),
        ("export chunk", Operation::Export(Export::Chunk { backup: 5, seq: 1 })),
        ("export end", Operation::Export(Export::End { backup: 5 })),
        ("export log", Operation::Export(Export::Log { after, upto: 8 })),
        ("export hold", Operation::Export(Export::Hold { millis: 100 })),
    ]
}

/// What moves of keyspaces say.
fn moves() -> Vec<(&'static str, Operation)> {
    let name = || String::from("account");
    let nodes = vec![NodeId(2), NodeId(3)];
    let moved = Change::Moved { name: name(), epoch: 5, given_up: false };
    vec![
        (
            "planned move",
            Operation::Catalog(Box::new(Change::MoveAsPlanned {
                name: name(),
                nodes: nodes.clone(),
                register: 3,
            })),
        ),
        ("move", Operation::Catalog(Box::new(Change::Move { name: name(), nodes }))),
        ("recall", Operation::Catalog(Box::new(Change::Recall { name: name() }))),
        ("moved", Operation::Catalog(Box::new(moved))),
        ("settle", Operation::Settle { epoch: 5 }),
        ("drop", Operation::Catalog(Box::new(Change::Drop { name: name() }))),
        ("dropped", Operation::Catalog(Box::new(Change::Dropped { name: name(), epoch: 5 }))),
        ("alter", Operation::Catalog(Box::new(Change::Alter { name: name(), contract: parted() }))),
        ("users", Operation::Catalog(Box::new(Change::Users { users: users() }))),
        ("selectors", Operation::Catalog(Box::new(Change::Users { users: selectors() }))),
        ("settings", Operation::Catalog(Box::new(settings()))),
        ("libraries", Operation::Catalog(Box::new(libraries()))),
    ]
}

fn settings() -> Change {
    Change::Settings { settings: vec![("notify-keyspace-events".into(), "AKE".into())] }
}

/// One that there is, and one that is no more.
fn libraries() -> Change {
    let code = "#!lua name=lib\nredis.register_function{function_name='f', callback=function() end, \
                description='d', flags={'no-writes'}}";
    let (name, library) = data::script::Library::load(code.as_bytes()).expect("a library");
    let libraries = vec![(name, Some(library)), ("old".into(), None)];
    Change::Libraries { libraries, only: false, replace: true }
}

/// One that there is, and one that is no more.
fn users() -> Vec<(String, Option<crate::User>)> {
    let mut user = crate::User::default();
    for rule in ["on", ">pw", "%R~a*", "&n", "+@read", "-get"] {
        user.apply(rule.as_bytes()).expect("a rule");
    }
    vec![("ann".into(), Some(user)), ("bob".into(), None)]
}

/// Who may do something by a selector only.
fn selectors() -> Vec<(String, Option<crate::User>)> {
    let mut user = crate::User::default();
    for rule in ["on", "nopass", "(+get %R~a* &n)"] {
        user.apply(rule.as_bytes()).expect("a rule");
    }
    vec![("eve".into(), Some(user))]
}

/// What is said while keys change hands.
fn cuts() -> Vec<(&'static str, Operation)> {
    let cut = |cut| Operation::Catalog(Box::new(Change::Cut { name: "default".into(), cut }));
    let range = || Slice::Range { from: b"m".to_vec(), to: Some(b"t".to_vec()) };
    let keyspace = || String::from("account");
    let (epoch, time) = (5, WallClock(300));
    vec![
        ("split", cut(Cut::Split { at: "m".into() })),
        ("merge", cut(Cut::Merge { at: "m".into() })),
        ("place", cut(Cut::Place { name: "alice".into(), partition: 2 })),
        ("cancel", cut(Cut::Cancel)),
        ("resharded", Operation::Catalog(Box::new(Change::Resharded { name: keyspace(), epoch }))),
        ("give", Operation::Give { keyspace: keyspace(), slice: range(), at: 7, bytes: 9 }),
        ("copy anew", Operation::Catalog(Box::new(Change::CopyAnew { name: keyspace(), epoch }))),
        (
            "follow",
            Operation::Follow { keyspace: keyspace(), slice: range(), at: 7, bytes: 9, copy: 5 },
        ),
        (
            "changes",
            Operation::Changes {
                keyspace: keyspace(),
                slice: range(),
                copy: 5,
                number: 2,
                bytes: 9,
            },
        ),
        ("renew", Operation::Renew { epoch, time, chunk: bytes("chunk"), gone: vec![bytes("k")] }),
        ("survey", Operation::Survey { keyspace: keyspace(), slice: Some(range()) }),
        ("lead", Operation::Lead { node: NodeId(2), begun: true }),
        ("take in", Operation::TakeIn { epoch, time, chunk: bytes("chunk") }),
        ("forget", Operation::Forget { epoch, keyspace: keyspace(), slice: range(), at: 7 }),
        ("names", Operation::Names { keyspace: keyspace(), slice: range(), at: 7, bytes: 9 }),
        ("discard", Operation::Discard { epoch, keys: vec![bytes("k")], last: true }),
        ("tally", Operation::Tally { keyspace: keyspace(), beside: range(), at: 7 }),
        ("seal", Operation::Catalog(Box::new(Change::Seal { epoch }))),
        (
            "amend",
            Operation::Catalog(Box::new(Change::Amend {
                name: "u".into(),
                before: None,
                user: Box::default(),
            })),
        ),
        (
            "alter at",
            Operation::Catalog(Box::new(Change::AlterAt {
                name: keyspace(),
                before: Box::new(parted()),
                contract: parted(),
                silent: Vec::new(),
            })),
        ),
        ("damaged", damaged()),
        (
            "alter without",
            Operation::Catalog(Box::new(Change::AlterWithout {
                name: keyspace(),
                contract: parted(),
                silent: vec![NodeId(2)],
            })),
        ),
        ("drop without", drop_without()),
    ]
}

fn around_the_silent() -> [(&'static str, Operation); 2] {
    let silent = || vec![NodeId(2)];
    let all = [
        ("create without", pure().without(silent())),
        ("renew", Change::Renew { epoch: 5, silent: silent() }),
    ];
    all.map(|(name, change)| (name, Operation::Catalog(Box::new(change))))
}

fn drop_without() -> Operation {
    Operation::Catalog(Box::new(Change::DropWithout { name: "q".into(), lost: vec![NodeId(2)] }))
}

/// What is said of clients that wait for elements.
fn waits() -> Vec<(&'static str, Operation)> {
    let asker = Asker { node: NodeId(2), life: 3, number: 0 };
    vec![
        ("wait", Operation::Wait { args: args("BLPOP k 0"), over: vec![298] }),
        ("leave", Operation::Leave { over: vec![298, 299] }),
        ("unblock", Operation::Unblock { asker, outcome: Outcome::Stale(0) }),
    ]
}

fn address() -> Address {
    Address { peer: "10.0.0.4:7101".into(), client: "10.0.0.4:7001".into() }
}

/// What nodes that come and go say.
fn nodes() -> Vec<(&'static str, Operation)> {
    let (disk, address, zone) = (300, address(), String::from("eu-1"));
    let (there, replaces) = (address.clone(), Some(NodeId(1)));
    let invite = NodeChange::Invite { disk, address: there, zone: zone.clone(), replaces };
    let present = NodeChange::Present { node: NodeId(2), disk, address, zone };
    let leave = NodeChange::Leave { node: NodeId(2), heir: Some(NodeId(4)), awaited: false };
    let all = [
        ("invite", invite),
        ("present", present),
        ("leave", leave),
        ("stay", NodeChange::Stay { node: NodeId(2) }),
        ("strike", NodeChange::Strike { node: NodeId(2), register: None }),
        ("leave awaited", NodeChange::Leave { node: NodeId(2), heir: None, awaited: true }),
        ("await", NodeChange::Await { node: NodeId(2), register: 7 }),
        ("strike at", NodeChange::Strike { node: NodeId(2), register: Some(7) }),
        (
            "arrive",
            NodeChange::Arrive {
                node: NodeId(4),
                disk: 7,
                address: super::address(4),
                zone: "eu".into(),
            },
        ),
        ("balanced", NodeChange::Balanced { epoch: 5 }),
        ("weigh", NodeChange::Weigh { node: NodeId(4), weight: 2 }),
        ("balance", NodeChange::Balance { wanted: true }),
    ];
    all.map(|(name, change)| (name, Operation::Catalog(Box::new(Change::Nodes(change))))).into()
}

fn contents() -> Vec<(&'static str, Content)> {
    let answer = |outcome| Content::Answer { group: 1, number: 8, life: 3, outcome };
    let message = raft::Message::AppendAck { term: 2, matched: 3 };
    let delay = Duration::from_millis(4);
    let held = abd::Message::Stored { ticket: 7 };
    let stored = leaderless::Message::Stored { ticket: 4 };
    let publish = Content::Publish { sharded: false, channel: bytes("c"), message: bytes("m") };
    let incarnation = gossip::Incarnation { life: 3, raised: 1 };
    let (question, rumors) = (gossip::Message::Ping { number: 300 }, Vec::new());
    let ping = gossip::Packet { message: question, cluster: 7, incarnation, rumors };
    let sending = vec![Sending { group: 7, to: NodeId(4), bytes: 300, of: 70_000, rate: 5 }];
    let heard = vec![(NodeId(2), (Instant(5), delay))];
    let clock = Reading { wall: WallClock(9), sent: Instant(7), heard };
    let (zone, full, free) = ("eu-1".into(), true, false);
    let standing = Standing { leads: 300, delay, slow: true, zone, sending, full, free, clock };
    let hand = |question| Content::Hand { epoch: 5, ticket: 8, question };
    let piece = Piece::Versions(vec![(bytes("k"), Vec::new())]);
    let given =
        Given { piece, bytes: 1, passed: 2, next: Position(3), last: false, end: Position(4) };
    let piece = Piece::Registers(vec![(bytes("k"), abd::Version::default())]);
    vec![
        ("raft", Content::Raft { group: 1, from: NodeId(4), to: NodeId(5), message }),
        ("write", Content::Write { group: 1, body: body(Operation::Tick) }),
        ("read", Content::Read { group: 1, ticket: 8, body: body(Operation::Barrier) }),
        ("done", answer(Outcome::Done(vec![Reply::Int(1)]))),
        ("not leader", answer(Outcome::NotLeader(Some(NodeId(2))))),
        ("stale", answer(Outcome::Stale(5))),
        ("forgotten", answer(Outcome::Forgotten)),
        ("waits", answer(Outcome::Waits)),
        ("publish", publish),
        ("gossip", Content::Gossip(ping)),
        ("chunk durable", Content::ChunkDurable { group: 1 }),
        ("loaded", Content::Loaded { group: 1, ticket: 2 }),
        ("applying", Content::Applying { group: 1 }),
        ("compare", Content::Compare { group: 1, index: 2 }),
        ("sum", Content::Sum { group: 1, index: 2, sum: 3 }),
        ("diverged", Content::Diverged { group: 1, index: 2 }),
        ("disowned", Content::Disowned { disk: 2, life: 3 }),
        ("dismissed", Content::Dismissed { disk: 300 }),
        ("nodes", Content::Nodes(Nodes::default())),
        ("holds", Content::Holds { version: 7, held: Held { bytes: 9, each: [(2, 5)].into() } }),
        ("standing", Content::Standing(standing)),
        ("synced", Content::Synced),
        ("quorum", Content::Quorum { group: 1, from: NodeId(2), to: NodeId(3), message: stored }),
        ("register", Content::Register { group: 1, from: NodeId(2), to: NodeId(3), message: held }),
        ("drain", hand(Question::Drain)),
        ("sweep", hand(Question::Sweep(2))),
        ("give", hand(Question::Give(Position(3)))),
        ("take", hand(Question::Take { after: 7, piece })),
        ("forget", hand(Question::Forget(Position(3)))),
        ("handed", Content::Handed { ticket: 8, given: Some(given) }),
        ("relayed", Content::Relayed { from: NodeId(2), to: NodeId(3), wrapped: bytes("packet") }),
        ("unheard", Content::Unheard),
        ("damaged", Content::Damaged { replicas: vec![NodeId(2)] }),
        (
            "published",
            Content::Published {
                number: 300,
                sharded: false,
                channel: bytes("c"),
                message: bytes("m"),
            },
        ),
        ("time", Content::Time(WallClock(300))),
        ("shortage", Content::Shortage(crate::Shortage::Growth)),
        ("capacity", Content::Capacity(300)),
        ("fitness", Content::Fitness { group: 3, is_fit: false }),
        ("agreed", Content::Agreed { group: 3, index: 4, sum: 300 }),
        ("miscopied", Content::Miscopied { group: 3, index: 4, by: 300 }),
        ("unsealed", Content::Unsealed { group: 3, index: 4 }),
        ("swamped", Content::Swamped),
        ("farewell", Content::Farewell(7)),
        ("timeout", Content::Timeout(Duration::from_millis(900))),
    ]
}

fn packet(content: Content) -> Packet {
    Packet { cluster: 1, disk: 2, life: 3, vouched: Position(0), content }
}

fn records() -> Vec<(&'static str, Record)> {
    let identity = Identity { node: NodeId(1), cluster: 2, disk: 3, life: 4 };
    let founding = Catalog::founding(&[NodeId(1), NodeId(2), NodeId(3)], &Contract::standard(3));
    let (keyspace, partition) = founding.partitions().next().expect("founded");
    let keyspace = keyspace.served(partition);
    let replica = Replica { group: 1, replica: NodeId(1), keyspace };
    let lost = Lost { info: replica.clone(), place: "wal-000001 offset 512".into() };
    let raft = raft::Record::Hard { term: 2, vote: Some(NodeId(1)) };
    let base = Record::Base {
        identity,
        peers: vec![identity],
        replicas: vec![replica.clone()],
        lost: vec![lost],
    };
    let register = abd::Record::Register { key: bytes("k"), version: abd::Version::default() };
    let clock = leaderless::Record::Clock {
        seen: Default::default(),
        given: 2,
        fenced: Default::default(),
        under: None,
    };
    let founders = [(1, vec![NodeId(1), NodeId(2), NodeId(3)])].into();
    let moves = Moves { founders, gone: [(1, NodeId(3))].into() };
    let founding = Founding { nodes: vec![NodeId(1)], contract: Contract::default() };
    let cluster = Cluster { founding, nodes: Nodes::founding([(NodeId(1), address())]) };
    vec![
        ("cluster", Record::Cluster(cluster)),
        ("dismissed", Record::Dismissed),
        ("moves", Record::Moves(moves)),
        ("base", base),
        ("created", Record::Created(Box::new(replica))),
        ("peer", Record::Peer(identity)),
        ("raft", Record::Raft { group: 1, record: raft }),
        ("noted", Record::Noted { level: 1, vouched: vec![(NodeId(2), Position(300))] }),
        ("timeout", Record::Timeout(Duration::from_millis(900))),
        ("disowned", Record::Disowned { by: NodeId(2) }),
        ("chunk", Record::Chunk { group: 1, index: 2, seq: 3, bytes: bytes("chunk") }),
        (
            "applied",
            Record::Applied {
                group: 1,
                mark: raft::Mark {
                    index: 2,
                    term: 3,
                    configuration: Box::new(raft::Configuration::of(
                        [NodeId(4)].into_iter().collect(),
                    )),
                },
            },
        ),
        ("quorum", Record::Quorum { group: 1, record: clock }),
        ("register", Record::Register { group: 1, record: register }),
        (
            "forgotten",
            Record::Register { group: 1, record: abd::Record::Forgotten(vec![bytes("k")]) },
        ),
    ]
}

/// Encodes, checks that it comes back the same, and writes the line.
fn line<T: Wire + PartialEq + core::fmt::Debug>(kind: &str, name: &str, value: &T) -> String {
    let bytes = wire::encode(value);
    assert_eq!(wire::decode_all::<T>(&bytes).as_ref(), Ok(value), "{kind} {name}");
    format!("{kind} {name}: {}\n", digits(&bytes))
}

fn digits(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The first chunks of snapshots: all that a state has beside its keys.
fn heads() -> Vec<(&'static str, Vec<u8>)> {
    let founding = || Catalog::founding(&[NodeId(1), NodeId(2), NodeId(3)], &Contract::standard(3));
    let keyspace = || Machine::keyspace(data::Db::default(), Planted::NONE);
    let after = |mut machine: Machine, operation: Operation| {
        let body = Body { epoch: 1, ..body(operation) };
        machine.apply(
            1,
            &Proposal { stamp: WallClock(1), seed: 2, limit: 3, edition: Edition::First, body },
        );
        machine.freeze()
    };
    let fence = Operation::Fence { name: "account".into(), epoch: 5 };
    let bytes = data::Db::empty_chunk().into();
    let load = Load::Chunk { backup: 5, seq: 0, time: WallClock(6), fences: Vec::new(), bytes };
    let sealed = Change::CreateSealed { name: "account".into(), contract: Contract::default() };
    let catalog = || Machine::catalog(founding(), Planted::NONE);
    let several = Change::CreatePure { name: "account".into(), contract: parted() };
    let to_one = Change::Move { name: "default".into(), nodes: vec![NodeId(1)] };
    let mut imported = founding();
    imported.set_imports(&[(1, 5)].into());
    let mut ordered = founding();
    ordered.change(Change::Raise { level: crate::level::ORDERS });
    let ordered = Machine::catalog(ordered, Planted::NONE);
    vec![
        ("catalog", after(catalog(), Operation::Tick)),
        ("keyspace", after(keyspace(), fence)),
        ("sealing", after(catalog(), Operation::Catalog(Box::new(sealed)))),
        ("pure", after(catalog(), Operation::Catalog(Box::new(pure())))),
        ("restored", after(keyspace(), Operation::Load(load))),
        ("levelled", after(catalog(), Operation::Catalog(Box::new(Change::Raise { level: 1 })))),
        ("moving", after(catalog(), Operation::Catalog(Box::new(to_one)))),
        ("moved", after(keyspace(), Operation::Settle { epoch: 5 })),
        ("registered", after(catalog(), nodes().swap_remove(1).1)),
        ("parted", after(catalog(), Operation::Catalog(Box::new(several)))),
        ("resharding", after(catalog(), cuts().swap_remove(0).1)),
        ("shared", after(catalog(), Operation::Catalog(Box::new(settings())))),
        ("awaited", after(keyspace(), waits().swap_remove(0).1)),
        ("damaged", after(catalog(), damaged())),
        ("imported", after(Machine::catalog(imported, Planted::NONE), Operation::Tick)),
        ("summed", Machine::promise(after(keyspace(), Operation::Tick), 300)),
        ("ordered", after(ordered, Operation::Catalog(Box::new(settings())))),
    ]
}

fn damaged() -> Operation {
    Operation::Catalog(Box::new(Change::Damaged { replicas: vec![NodeId(2)] }))
}

#[test]
fn golden() {
    let mut now = String::new();
    for (name, operation) in operations() {
        let proposal = Proposal {
            stamp: WallClock(1),
            seed: 2,
            limit: 3,
            edition: Edition::First,
            body: body(operation),
        };
        now += &line("proposal", name, &proposal);
    }
    for (name, content) in contents() {
        now += &line("packet", name, &packet(content));
    }
    let (_, promise) = contents().swap_remove(0);
    now += &line("packet", "vouched", &Packet { vouched: Position(300), ..packet(promise) });
    for (name, record) in records() {
        now += &line("record", name, &record);
    }
    for (name, bytes) in heads() {
        let db = data::Db::default();
        let again = Machine::stage(&bytes, db, Planted::NONE).expect("it is ours").freeze();
        let again = Machine::promised(&bytes).into_iter().fold(again, Machine::promise);
        assert_eq!(again, bytes, "head {name}");
        now += &format!("head {name}: {}\n", digits(&bytes));
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/golden.txt");
    if std::env::var("UPDATE").is_ok() {
        std::fs::write(file, &now).expect("testdata can be written");
    }
    let golden = std::fs::read_to_string(file).unwrap_or_default();
    assert_eq!(now, golden, "UPDATE=1 and read the diff: each changed line is a broken format");
}

/// A sealed command and chunk, keys as a backup of either table has them, and a piece of its log.
fn sealed_and_exported() -> Vec<Vec<u8>> {
    let body = body(Operation::Batch(vec![Item::Command(args("SET k v PX 5"))]));
    let proposal =
        Proposal { stamp: WallClock(1), seed: 2, limit: 3, edition: Edition::First, body };
    let sealed = crate::seal::command(1, &proposal, &mut Vec::new()).to_vec();
    let chunk = crate::seal::Chunks::new(1, 1, Planted::NONE).seal(b"content", true).to_vec();
    let mut machine = Machine::keyspace(data::Db::default(), Planted::NONE);
    machine.apply(1, &proposal);
    machine.freeze();
    let keys = machine.chunk(1 << 10).ready().expect("a key was set");
    let sorted = [&[3], &keys[1..]].concat();
    let entry = Logged { index: 1, term: 1, payload: Some(wire::encode(&proposal).into()) };
    let log = [&[3, 1], &wire::encode(&entry)[..]].concat();
    vec![sealed, chunk, keys, sorted, log]
}

/// Pieces of a backup come from any client: keys and log, and what is done with the result.
fn restored_from(bytes: &[u8]) {
    for db in [data::Db::default(), data::Db::on_disk(1 << 20, TABLE, Planted::NONE)] {
        let mut machine = Machine::keyspace(db, Planted::NONE);
        let time = WallClock(u64::MAX);
        let (fences, bytes) = (Vec::new(), Bytes::from(bytes));
        let load = Load::Chunk { backup: 5, seq: 0, time, fences, bytes };
        for (index, load) in [(1, load), (2, Load::Whole { backup: 5, chunks: 1 })] {
            let body = Body { session: None, epoch: 1, operation: Operation::Load(load) };
            machine.apply(
                index,
                &Proposal { stamp: WallClock(1), seed: 2, limit: 3, edition: Edition::First, body },
            );
        }
        machine.check();
    }
    let empty = Machine::keyspace(data::Db::default(), Planted::NONE).freeze();
    let mut replay =
        Replay::begin(&empty, 0, crate::contract::TableKind::Memory).expect("it is ours");
    let _ = replay.apply(bytes, u64::MAX);
}

#[test]
fn damaged_bytes_never_panic() {
    let mut prng = stdx::Prng::new(7);
    let mut samples: Vec<Vec<u8>> = Vec::new();
    for (_, operation) in operations() {
        let proposal = Proposal {
            stamp: WallClock(1),
            seed: 2,
            limit: 3,
            edition: Edition::First,
            body: body(operation),
        };
        samples.push(wire::encode(&proposal));
    }
    samples.extend(records().iter().map(|(_, record)| wire::encode(record)));
    samples.extend(contents().into_iter().map(|(_, content)| wire::encode(&packet(content))));
    samples.extend(heads().into_iter().map(|(_, bytes)| bytes));
    samples.extend(sealed_and_exported());
    for _ in 0..20_000 {
        let mut bytes = prng.pick(&samples).clone();
        let at = prng.index(bytes.len());
        bytes[at] ^= 1 << prng.below(8);
        bytes.truncate(prng.index(bytes.len()) + 1);
        let _ = wire::decode_all::<Proposal>(&bytes);
        let _ = wire::decode_all::<Record>(&bytes);
        let _ = wire::decode_all::<Packet>(&bytes);
        let _ = crate::seal::open(1, &Bytes::from(&*bytes), Planted::NONE);
        let _ = crate::seal::Chunks::new(1, 1, Planted::NONE).open(&bytes);
        let _ = crate::backup::logged(&bytes);
        if let Ok(mut machine) = Machine::stage(&bytes, data::Db::default(), Planted::NONE) {
            let _ = machine.load(&bytes);
        }
        restored_from(&bytes);
    }
}
