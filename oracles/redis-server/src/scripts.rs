//! Random Lua programs to the crate `data` and to redis-server; every reply must be the same, errors to the letter.

#[path = "../../../crates/lua/src/tests/programs.rs"]
mod programs;

use crate::{Server, read_back, same, shorten};
use data::{Context, Db, execute};
use programs::Programs;
use stdx::Prng;
use wire::resp::{Args, Reply, Version};

/// So many programs are sent together.
const BATCH: u64 = 50;

/// A command as a script calls it, which then answers in the types of the client's protocol. One whose choice is replaced stays
/// as it is.
pub(crate) fn wrapped(command: &Args, version: Version) -> Args {
    if command.name().eq_ignore_ascii_case(b"spop") {
        return command.clone();
    }
    let script = match version {
        Version::Resp2 => "return redis.call(unpack(ARGV))",
        Version::Resp3 => "redis.setresp(3) return redis.pcall(unpack(ARGV))",
    };
    [b"EVAL", script.as_bytes(), b"0"].into_iter().chain(command.iter()).collect()
}

/// What Redis says of a library function that was called by another; ours says which it was.
fn comparable(reply: Reply) -> Reply {
    match reply {
        Reply::Error(text) => Reply::Error(text.replace("to '?'", "to")),
        other => other,
    }
}

/// Answers how many differ.
pub(crate) fn run(server: &mut Server, count: u64, first: u64) -> usize {
    let (mut differences, mut errors) = (0, 0);
    for batch in 0..count.div_ceil(BATCH) {
        let seeds: Vec<u64> = (0..BATCH).map(|i| first + batch * BATCH + i).collect();
        let program = |seed: &u64| Programs::new(&mut Prng::new(*seed)).program();
        let programs: Vec<String> = seeds.iter().map(program).collect();
        let command = |program: &String| ["EVAL", program, "0"].into_iter().collect::<Args>();
        let commands: Vec<Args> = programs.iter().map(command).collect();
        let theirs = server.ask(&commands);
        for ((program, command), theirs) in programs.iter().zip(&commands).zip(theirs) {
            let cx = Context { now_ms: 1, committed_ms: 1, index: 1, seed: 1, taken: 0 };
            let ours =
                comparable(read_back(&execute(&mut Db::default(), cx, command), Version::Resp2));
            let theirs = comparable(theirs);
            errors += usize::from(theirs.is_error());
            if !same(&ours, &theirs) {
                differences += 1;
                if differences <= 12 {
                    let cut = |reply: &Reply| shorten(&format!("{reply:?}"), 900);
                    println!("{program}\n  ours:  {}\n  Redis: {}\n", cut(&ours), cut(&theirs));
                }
            }
        }
    }
    println!("{count} programs, {errors} of them failed there, {differences} differ");
    differences
}
