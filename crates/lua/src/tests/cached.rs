//! No script can tell what a cache holds.

use super::programs::Programs;
use super::{ANSWERS, LIMITS, Nobody};
use crate::cache::{KEPT, LONGEST};
use crate::{Cache, Heap, Limits, Value, Vm, library};
use stdx::Prng;

/// How a script ends, and how many steps it leaves.
fn trace(cache: &Cache, limits: Limits, source: &str) -> (String, u64) {
    trace_of(cache, limits, |vm| vm.run("t", source.as_bytes()))
}

fn trace_of(
    cache: &Cache,
    limits: Limits,
    run: impl Fn(&mut Vm<'_>) -> Result<Value, crate::Failure>,
) -> (String, u64) {
    let mut nobody = Nobody;
    let mut vm = Vm::new(&mut nobody, limits, cache);
    vm.globals().freeze();
    let shown = match run(&mut vm) {
        Ok(Value::Table(all)) => (1..=all.len()).map(|i| format!("{:?}", all.at(i))).collect(),
        other => format!("{other:?}"),
    };
    (shown, vm.steps())
}

/// The least `bound` with which `suffices`.
fn least(suffices: impl Fn(u64) -> bool) -> u64 {
    let (mut low, mut high) = (0, 1 << 18);
    while low < high {
        let middle = (low + high) / 2;
        if suffices(middle) { high = middle } else { low = middle + 1 }
    }
    low
}

#[test]
fn a_script_ends_alike_whether_its_code_is_kept_or_new_or_its_own() {
    let (warm, mut prng) = (Cache::default(), Prng::new(1));
    let random: Vec<String> = (0..100).map(|_| Programs::new(&mut prng).program()).collect();
    for source in ANSWERS.iter().map(|it| it.0).chain(random.iter().map(String::as_str)) {
        let roomy = trace(&warm, LIMITS, source).0;
        let with_steps = |steps| Limits { steps, ..LIMITS };
        let with_bytes = |bytes| Limits { bytes: bytes as usize, ..LIMITS };
        for within in [with_steps, with_bytes] {
            let enough = least(|bound| trace(&warm, within(bound), source).0 == roomy);
            let length = source.len() as u64;
            for bound in
                [enough, enough.saturating_sub(1), prng.below(enough + 1), length, length + 1]
            {
                let limits = within(bound);
                let own = trace_of(&warm, limits, |vm| vm.run_code(None, "t", source.as_bytes()));
                assert_eq!(trace(&warm, limits, source), own, "{limits:?} {source}");
                assert_eq!(trace(&Cache::default(), limits, source), own, "{limits:?} {source}");
            }
        }
    }
    assert!(warm.bytes() > 100 << 10, "nothing was kept");
}

/// As older logs expect.
#[test]
fn shared_libraries_cost_the_bytes_and_ids_of_own_ones() {
    let [own, sharing] = [(); 2].map(|()| Heap::new(LIMITS.bytes));
    let cache = Cache::default();
    let all = [(library::globals(&own).0, own), (cache.globals(&sharing).0, sharing)];
    let [own, sharing] = all.map(|(globals, heap)| {
        let seen = format!("{globals:?} {:?} {} {}", globals.field("_G"), heap.live(), heap.id());
        heap.end();
        seen
    });
    assert_eq!(own, sharing);
}

#[test]
fn no_function_changes_a_library_for_the_next_script() {
    const ATTACK: &str = "local tables = {getmetatable(_G), getmetatable('')}
        for _, it in pairs(_G) do if type(it) == 'table' then tables[#tables + 1] = it end end
        local functions = {getmetatable(('a'):gmatch('a')).__call, function(t, k) t[k] = 1 end}
        for _, t in pairs(tables) do for _, f in pairs(t) do functions[#functions + 1] = f end end
        for _, f in pairs(functions) do for _, t in pairs(tables) do
            for _, a in pairs{1, 'len', {x = 1}} do pcall(f, t, a) pcall(f, t, a, 'x') end
        end end return 'done'";
    const LOOK: &str = "local seen = {}
        local function look(t) for k, v in pairs(t) do seen[#seen + 1] = k .. tostring(v) end end
        for _, it in pairs(_G) do if type(it) == 'table' then
            look(it) look(getmetatable(it) or {})
        end end return table.concat(seen)";
    let (cache, limits) = (Cache::default(), Limits { steps: 20_000_000, ..LIMITS });
    let before = trace(&cache, limits, LOOK);
    let (end, _) = trace(&cache, limits, ATTACK);
    assert!(before.0.contains("gsub") && end.contains("done"), "{before:?} {end}");
    assert_eq!(trace(&cache, limits, LOOK), before);
}

#[test]
fn it_is_bounded() {
    let cache = Cache::default();
    trace(&cache, LIMITS, &" ".repeat(LONGEST + 1));
    trace(&cache, LIMITS, "no script");
    let locals = format!("local function f({}a) ", "a,".repeat(150)).repeat(50);
    let hard = format!("{locals} return {}b {}", "b,".repeat(3_000), "end ".repeat(50));
    assert_eq!(trace(&cache, Limits { steps: 1 << 22, ..LIMITS }, &hard).0, "Ok(Nil)");
    assert_eq!(cache.bytes(), 0);
    for n in 0..200 {
        let source = format!("return {n} --{}", " ".repeat(100_000));
        assert!(trace(&cache, LIMITS, &source).0.contains(&format!("({n}.0)")));
    }
    assert!((KEPT - LONGEST..=KEPT).contains(&cache.bytes()));
}
