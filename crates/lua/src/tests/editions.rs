//! What each edition has changed, and that older logs do not see it.

use super::*;

/// What a script takes of steps in two editions.
fn prices(editions: [Edition; 2], source: &str) -> [u64; 2] {
    editions.map(|edition| {
        let (mut nobody, cache) = (Nobody, Cache::default());
        let mut vm = Vm::new(&mut nobody, Limits { edition, ..LIMITS }, &cache);
        vm.run("t", source.as_bytes()).expect(source);
        LIMITS.steps - vm.steps()
    })
}

#[test]
fn the_sixth_edition_has_prices_for_numbers_as_text_and_for_chains() {
    let before = "local s = '0.' .. ('1'):rep(998) local t = {} setmetatable(t, {__index = t, __newindex = t})";
    for (source, more) in [
        ("return s:len() + math.max(1, 2.5)", 0),
        ("return tonumber('12.5')", 1),
        ("return tonumber(s .. 'x')", 63),
        ("return tonumber(s)", 2_000),
        ("return math.max(s, s), bit.bor(s), string.char(s)", 8_000),
        ("return s + s, -s", 6_000),
        ("for i = 1, s do end", 2_000),
        ("return cmsgpack.pack({[s] = 1})", 2_000),
        ("return 7 .. 0.5", 1 + 8),
        ("return tostring(0.5), pcall(error, 0.5)", 16),
        ("return ('xx'):gsub('.', 0.5), ('x'):gsub('.', {x = 0.5})", 24),
        ("return table.concat({1e308})", 136),
        ("return cjson.encode({[0.5] = 1e308})", 8 + 136),
        ("return ('%.99e %s %d'):format(1e308, 0.5, 1)", 136 + 99 + 8 + 3 * 2),
        ("pcall(function() return t[s] end)", 99 * 16),
        ("pcall(function() t[1] = 1 end)", 99),
    ] {
        let [old, new] = prices([Edition::Fifth, Edition::Sixth], &format!("{before} {source}"));
        assert_eq!(new - old, more, "{source}");
    }
}

#[test]
fn what_the_sixth_edition_mends_stays_in_older_logs() {
    let (memory, steps) = ("!it needs too much memory", "!it takes too many steps");
    for (source, expected) in [
        ("local n = 0 for k in pairs({[2] = 'x', 1, 2}) do n = n + 1 end return n", [steps, "2"]),
        ("return ({[2] = 'x', [3] = 'y', 1, nil})[2]", ["x", "nil"]),
        ("local s = ('b'):rep(1e5) return (struct.unpack(s, s))", ["98", memory]),
        ("return cjson.encode('\\1\\127')", [r#""\u0001\u007f""#; 2]),
    ] {
        let run = |edition| run_within(Limits { edition, bytes: 1 << 20, ..LIMITS }, source);
        assert_eq!([Edition::Fifth, Edition::Sixth].map(run), expected, "{source}");
    }
    // The older one finds out only when it pays for all that it has made.
    let run = |edition| run_within(Limits { edition, ..LIMITS }, "cjson.encode(('\\1'):rep(3e6))");
    assert_eq!([Edition::Fifth, Edition::Sixth].map(run), [steps, memory]);
}

#[test]
fn the_eleventh_edition_has_prices_for_what_was_slow_and_free() {
    let names = |count| (0..count).map(|it| format!("a{it}")).collect::<Vec<_>>().join(",");
    let (long, many) = ("12345000000000000682e287", names(32));
    let extra = |source: &str| {
        let [old, new] = prices([Edition::Tenth, Edition::Eleventh], source);
        new - old
    };
    // Each beside one with as many names, which cost a step more to compile.
    for (source, plain, more) in [
        ("unpack({[2] = 1}, 1, 1000)".into(), "unpack({1, x = 3}, 1, 1000)", 1_000),
        (format!("return {long}"), "return 0.00012345678901234567", 256),
        (format!("tonumber('{long}')"), "tonumber('1')", 2 * 256),
        (format!("cjson.decode('{long}')"), "cjson.decode('1')", 2 * 256),
        ("string.len(1e308)".into(), "string.len('x')", 136),
        ("local t = {[0.5] = 1, 1, 2, 3}".into(), "local t = {1, 2, 3}", 3),
        ("local t = {nil, x = 1, 2, 3}".into(), "local t = {1, x = 1, 2, 3}", 6),
        ("pcall(type, ('x'):rep(80):byte(1, 80))".into(), "pcall(type, 1)", 10),
        (format!("(function({many}) end)()"), "(function() end)()", 4),
        (format!("local {many} = (function() end)()"), "local a = (function() end)()", 4),
        (
            "local a, b f = function() return a, b end".into(),
            "local a, b f = function() return a, a end",
            2,
        ),
        (
            "function f() function g() return x end end".into(),
            "function f() function g() end end",
            3,
        ),
        (
            "local t = {} setmetatable(t, {__index = t}) pcall(function() return t.x end)".into(),
            "local t = {} setmetatable(t, {__index = t}) pcall(function() return t end)",
            2 * 99,
        ),
    ] {
        assert_eq!(extra(&source) - extra(plain), more, "{source}");
    }
}

#[test]
fn code_is_kept_at_the_price_of_its_edition() {
    let cache = Cache::default();
    let price = |edition| {
        let mut nobody = Nobody;
        let mut vm = Vm::new(&mut nobody, Limits { edition, ..LIMITS }, &cache);
        vm.run("t", b"return type").expect("it is there");
        LIMITS.steps - vm.steps()
    };
    let editions = [Edition::Tenth, Edition::Eleventh];
    assert_eq!(editions.map(price), prices(editions, "return type"));
}

#[test]
fn in_the_eighteenth_edition_only_who_passes_a_list_pays_for_it() {
    let prices = |source: &str| {
        let list = "local t = {} for i = 1, 800 do t[i] = i end";
        prices([Edition::Seventeenth, Edition::Eighteenth], &format!("{list} {source}"))
    };
    let [old, new] = prices("t.a, t.b, t.c = 1, 2, 3 for k in pairs(t) do end");
    assert_eq!(old - new, 3 * 100);
    let [old, new] = prices("t[0.5] = 1 for i = 1, 799 do t[i] = nil end next(t)");
    assert_eq!(old, new);
}
