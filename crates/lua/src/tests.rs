use crate::{Cache, Failure, Fault, Heap, Host, Limits, Value, Vm};
use stdx::Edition;

struct Nobody;

impl Host for Nobody {
    fn call(&mut self, _: &Heap, _: u8, _: &[Value]) -> Result<Vec<Value>, Fault> {
        Err(Fault::Text("there is no host".into()))
    }
}

const LIMITS: Limits = Limits { steps: 500_000, bytes: 16 << 20, edition: Edition::NEWEST };

/// What a script returns, as text; errors begin with `!`.
fn run(source: &str) -> String {
    run_within(LIMITS, source)
}

fn run_within(limits: Limits, source: &str) -> String {
    let (mut nobody, cache) = (Nobody, Cache::default());
    let mut vm = Vm::new(&mut nobody, limits, &cache);
    vm.globals().freeze();
    match vm.run("t", source.as_bytes()) {
        Ok(value) => String::from_utf8_lossy(&value.show()).into_owned(),
        Err(Failure::Error(value, line)) => {
            format!("!{line}: {}", String::from_utf8_lossy(&value.show()))
        }
        Err(Failure::Syntax(text)) => format!("!{text}"),
        Err(Failure::Spent(what, _)) => format!("!{what}"),
    }
}

/// Scripts and what they return, as the reference manual or redis-server 7.0.15 has it.
const ANSWERS: &[(&str, &str)] = &[
    ("return 1 + 2 * 3 ^ 2 ^ 0.5 - -4 % 3", "8.4576087756748"),
    ("return 7 % -3 .. ' ' .. -7 % 3 .. ' ' .. 5.5 % 2", "-2 2 1.5"),
    (
        "return 1 .. 2 .. 'x' .. 0.1 .. 1e15 .. 1e14 .. 123456789012345678",
        "12x0.11e+151e+141.2345678901235e+17",
    ),
    ("local a, b, c = (function() return 1, 2, 3 end)() return a .. b .. c", "123"),
    ("local a, b = ((function() return 1, 2 end)()) return tostring(a) .. tostring(b)", "1nil"),
    (
        "local t = {1, 2, nil, 4, n = 5, [10] = 6, (function() return 7, 8 end)()} return #t .. t[5] .. t[6] .. t.n",
        "6785",
    ),
    ("local t = {1, nil, x = 1, 3} return tostring(t[2]) .. t[3]", "nil3"),
    ("local t = {[1] = 'a', 'b'} return t[1] .. #t", "b1"),
    ("local a, b = 1, 2 a, b = b, a return a .. b", "21"),
    (
        "local t, i = {}, 1 i, t[i] = i + 1, 20 return i .. tostring(t[1]) .. tostring(t[2])",
        "220nil",
    ),
    ("local t = {a = {b = {}}} t.a.b.c, t.a.d = 5, 6 return t.a.b.c .. t.a.d", "56"),
    ("local s = 0 for i = 10, 1, -3 do s = s * 100 + i end return s", "10070401"),
    ("local s = '' for i, v in ipairs({5, 6, nil, 7}) do s = s .. i .. v end return s", "1526"),
    (
        "local t = {} for i = 1, 3 do t[i] = function() i = i + 1 return i end end t[1]() return t[1]() .. t[2]()",
        "33",
    ),
    ("local i = 0 repeat local j = i i = i + 1 until j == 4 return i", "5"),
    ("local i = 0 while true do i = i + 1 if i > 5 then break end end return i", "6"),
    (
        "for i = 1, 3 do for j = 1, 3 do if j == 2 then break end if i == 3 then return i .. j end end end",
        "31",
    ),
    (
        "local function f(n) if n == 0 then return 0 end return 1 + f(n - 1) end return f(10000)",
        "10000",
    ),
    ("local function f(...) return select('#', ...), ... end return f(nil, nil)", "2"),
    (
        "local function f(...) local a, b = ... return {n = select('#', ...), ...} end return #f(1, 2, 3)",
        "3",
    ),
    ("local o = {v = 3} function o:get(x) return self.v + x end return o:get(4)", "7"),
    ("return nil and 1 or false or 'x' and 'y'", "y"),
    ("return 'a' .. ((nil or 'b') .. 'c')", "abc"),
    ("return not nil == true", "true"),
    ("return 2 < 3 == true and 'a' < 'b' and 'Z' <= 'a' and not (2 >= 3)", "true"),
    ("return ('x'):rep(3) .. #'abc' .. ('%d'):format(3.7)", "xxx33"),
    ("return [[\nab\n]] .. '\\65\\n' .. [==[]]]==]", "ab\nA\n]]"),
    ("return 0x10 .. ' ' .. 1e2 .. ' ' .. .5 --[[ x ]] -- y", "16 100 0.5"),
    ("local t = setmetatable({}, {__index = function(t, k) return k .. '!' end}) return t.x", "x!"),
    (
        "local t = setmetatable({}, {__index = {x = 5}, __call = function(self, a) return a end}) return t.x + t(2)",
        "7",
    ),
    (
        "local m = {__add = function(a, b) return 'add' end, __lt = function() return true end} \
      local t = setmetatable({}, m) return (t + 1) .. tostring(t < t) .. tostring(t <= t)",
        "addtruefalse",
    ),
    (
        "local m = {__concat = function(a, b) return 'c' end} return 'x' .. 1 .. setmetatable({}, m) .. 'y'",
        "x1c",
    ),
    ("local ok, e = pcall(error, {code = 5}) return tostring(ok) .. e.code", "false5"),
    (
        "local ok, e = pcall(function() local x = nil; return x.y end) return e",
        "t:1: attempt to index local 'x' (a nil value)",
    ),
    ("local ok, e = pcall(nil) return e", "attempt to call a nil value"),
    (
        "return select(2, xpcall(function() error('a', 0) end, function(e) return e .. 'b' end))",
        "ab",
    ),
    (
        "local s = 0 for k, v in pairs({1, 2, x = 3, [2.5] = 4}) do s = s * 10 + v end return s",
        "1243",
    ),
    ("local t = {1, 2, 3, 4} for k in pairs(t) do t[k] = nil end return tostring(next(t))", "nil"),
    ("return loadstring('return 1 + ...')(2)", "3"),
    ("return tostring(loadstring('x x'))", "nil"),
    (
        "return table.concat({1, 2, 3}, '-') .. table.concat({}) .. table.concat({'a', 'b', 'c'}, '', 2, 3)",
        "1-2-3bc",
    ),
    (
        "local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) return table.concat(t)",
        "321",
    ),
    (
        "local t = {1, 2, 3} table.insert(t, 2, 9) return table.remove(t, 1) .. table.concat(t)",
        "1923",
    ),
    ("return table.concat({('key=val, a=b'):match('(%w+)=(%w+), (%w)')}, ' ')", "key val a"),
    (
        "return (('hello world'):gsub('o', {o = '0'})) .. ('abc'):gsub('%w', '%0%0')",
        "hell0 w0rldaabbcc",
    ),
    (
        "return table.concat({('f(a(b)c)d'):find('%b()')}, ' ') .. ('THE (quick) fox'):find('%((%a+)%)')",
        "2 85",
    ),
    (
        "local s = '' for k, v in ('a=1, b=2'):gmatch('(%w+)=(%w+)') do s = s .. k .. v end return s",
        "a1b2",
    ),
    (
        "return ('x'):byte() .. string.char(72, 105) .. ('abc'):sub(-2) .. ('abc'):sub(2, 10) .. ('abc'):upper()",
        "120HibcbcABC",
    ),
    (
        "return ('%5d|%-5d|%05.1f|%x|%g|%s|%q|%5s|%.2s'):format(42, 42, 3.14159, 255, 1e20, 'a', 'b\"', 'c', 'def')",
        "   42|42   |003.1|ff|1e+20|a|\"b\\\"\"|    c|de",
    ),
    (
        "return tonumber('0x1F') .. tonumber(' 12 ') .. tostring(tonumber('1x')) .. tonumber('zz', 36)",
        "3112nil1295",
    ),
    (
        "return math.floor(-1.5) .. math.max(1, 5, 3) .. math.fmod(7, 3) .. select(2, math.modf(3.25))",
        "-2510.25",
    ),
    (
        "return bit.band(255, 15) .. ' ' .. bit.bor(1, 2^31) .. ' ' .. bit.tohex(255, 4) .. ' ' .. bit.bnot(0)",
        "15 -2147483647 00ff -1",
    ),
    ("return cjson.encode({1, 'a/b', {x = cjson.null}, true})", "[1,\"a\\/b\",{\"x\":null},true]"),
    (
        "local t = cjson.decode('{\"a\":[1,2.5,null,\"\\\\u00e9\"],\"b\":{}}') \
         return #t.a .. t.a[4] .. tostring(t.a[3])",
        "4éuserdata: (nil)",
    ),
    (
        "local t = cmsgpack.unpack(cmsgpack.pack({1, -200, 3.5, 'x', {a = true}})) \
         return t[2] .. t[3] .. tostring(t[5].a)",
        "-2003.5true",
    ),
    (
        "return table.concat({struct.unpack('>I2bs', struct.pack('>I2bs', 258, -3, 'hi'))}, ' ')",
        "258 -3 hi 7",
    ),
    (
        "return tostring(0/0) .. ' ' .. 1/0 .. ' ' .. -1/0 .. ' ' .. tostring(-0.0)",
        "-nan inf -inf -0",
    ),
];

/// Scripts and how they fail.
const ERRORS: &[(&str, &str)] = &[
    ("return foo", "!1: t:1: Script attempted to access nonexistent global variable 'foo'"),
    ("\nfoo = 1", "!2: t:2: Attempt to modify a readonly table"),
    ("local t = {}\nreturn t.x.y", "!2: t:2: attempt to index field 'x' (a nil value)"),
    ("local a = 1 return a .. {} ", "!1: t:1: attempt to concatenate a table value"),
    (
        "local a, b = 1 return a .. b .. a",
        "!1: t:1: attempt to concatenate local 'b' (a nil value)",
    ),
    ("return 1 < 'x'", "!1: t:1: attempt to compare number with string"),
    ("return ('x'):rep({})", "!1: t:1: bad argument #1 to 'rep' (number expected, got table)"),
    ("return string.rep()", "!1: t:1: bad argument #1 to 'rep' (string expected, got no value)"),
    ("local function f() return f() + 1 end return f()", "!1: t:1: stack overflow"),
    ("local t = {} t[nil] = 1", "!1: t:1: table index is nil"),
    ("return 1 return 2", "!t:1: '<eof>' expected near 'return'"),
    ("x = ", "!t:1: unexpected symbol near '<eof>'"),
    ("for i = 1 do end", "!t:1: ',' expected near 'do'"),
    ("if x then\n\nreturn", "!t:3: 'end' expected (to close 'if' at line 1) near '<eof>'"),
    ("local a = 'abc", "!t:1: unfinished string near '<eof>'"),
    ("goto x", "!t:1: '=' expected near 'x'"),
    ("break", "!t:1: no loop to break near '<eof>'"),
    (
        "return cjson.decode('{')",
        "!1: t:1: Expected object key string but found T_END at character 2",
    ),
];

#[test]
fn scripts_answer_as_the_manual_says() {
    let mut wrong = Vec::new();
    for (source, expected) in ANSWERS.iter().chain(ERRORS) {
        let answer = run(source);
        if answer != *expected {
            wrong.push(format!("{source}\n   gives {answer}\n   not   {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Each would take the node with it, or forever.
#[test]
fn nothing_a_script_does_exhausts_the_machine() {
    let many = |open: &str, close: &str| {
        format!("return {}1{}", open.repeat(100_000), close.repeat(100_000))
    };
    let scripts = [
        "while true do end".to_string(),
        "local function f() return f() end f()".into(),
        "local t = {} for i = 1, 1e9 do t[i] = i end".into(),
        "local s = 'x' while true do s = s .. s end".into(),
        "return ('x'):rep(1e15)".into(),
        "return ('a'):rep(1e5):find(('.-'):rep(30) .. 'b')".into(),
        "return ('a'):rep(1e5):find(('a?'):rep(1e5) .. 'b')".into(),
        "return ('x'):rep(1e5):gsub('x', ('y'):rep(1e5))".into(),
        "local t = {} for i = 1, 64 do t = {t, t} end return cjson.encode(t)".into(),
        "local t = {} for i = 1, 14 do t = {t, t, t, t, t} end return cmsgpack.pack(t)".into(),
        "return cjson.decode(('['):rep(1e5))".into(),
        "return cmsgpack.unpack(('\\145'):rep(1e5))".into(),
        "local f f = function() return pcall(f) end return f()".into(),
        "local f f = function() table.sort({1, 2}, f) end return f()".into(),
        "local t = {} setmetatable(t, {__index = function(t, k) return t[k] end}) return t.x"
            .into(),
        "local t = {} setmetatable(t, {__call = t}) return t()".into(),
        "local t = {} setmetatable(t, {__index = t}) return t.x".into(),
        "local t = {} for i = 1, 8000 do t[i] = i end \
         local function f(...) return f(1, ...) end return f(unpack(t))"
            .into(),
        "local s = {} for i = 1, 1e6 do s[1] = ('x'):rep(1e6) end".into(),
        many("(", ")"),
        many("{", "}"),
        many("- ", ""),
        many("1+", ""),
        many("'x'..", ""),
        many("function() return ", " end"),
        format!("{}{}", "do ".repeat(100_000), "end ".repeat(100_000)),
        format!("{}return 1{}", "if 1 then ".repeat(100_000), " end".repeat(100_000)),
    ];
    for script in &scripts {
        let cut = |text: &str| text.chars().take(80).collect::<String>();
        let answer = run(script);
        let ends = ["1+", "pcall"].iter().any(|part| script.contains(part));
        assert!(answer.starts_with('!') || ends, "{}: {}", cut(script), cut(&answer));
    }
}

#[test]
fn long_chains_are_freed_without_recursion() {
    assert_eq!(run("local t = {} for i = 1, 50000 do t = {t} end return 1"), "1");
    assert_eq!(
        run("local f for i = 1, 50000 do local g = f f = function() return g end end return 1"),
        "1"
    );
}

mod cached;
mod programs;

/// Two machines that have nothing in common but the program.
#[test]
fn a_program_gives_the_same_result_twice() {
    let (mut fine, mut failed) = (0, 0);
    for seed in 0..2_000 {
        let mut prng = stdx::Prng::new(seed);
        let program = programs::Programs::new(&mut prng).program();
        let elsewhere: Vec<Vec<u8>> = (0..seed as usize % 7).map(|i| vec![0; 100 * i]).collect();
        let described = |source: &str| {
            let (mut nobody, cache) = (Nobody, Cache::default());
            let mut vm = Vm::new(&mut nobody, LIMITS, &cache);
            let result = vm.run("t", source.as_bytes());
            let shown = match &result {
                Ok(Value::Table(all)) => {
                    (1..=all.len()).map(|i| format!("{:?}", all.at(i))).collect()
                }
                other => format!("{other:?}"),
            };
            (result.is_ok(), shown, vm.steps())
        };
        let first = described(&program);
        drop(elsewhere);
        assert_eq!(first, described(&program), "seed {seed}: {program}");
        if first.0 { fine += 1 } else { failed += 1 }
    }
    assert!(fine > 500 && failed > 100, "{fine} and {failed}");
}

#[test]
fn a_long_constructor_goes_on_behind_a_call() {
    let source = format!("return #{{{}{}}}", "tostring(1),".repeat(50), "1,".repeat(65_536));
    assert_eq!(run(&source), "65586");
}

/// Each took minutes or gigabytes within its limits.
#[test]
fn what_the_library_does_is_paid_for() {
    const STEPS: &str = "!it takes too many steps";
    for (source, end) in [
        ("return ('a'):rep(4e5):find(('a'):rep(2e5) .. 'b', 1, true)", STEPS),
        ("return ('a'):rep(1e5):find('[' .. ('b'):rep(1e5) .. 'a]*')", STEPS),
        ("return ('a'):rep(1e5):find('[' .. ('b'):rep(1e5) .. 'a]-c')", STEPS),
        ("return ('a'):rep(1e5):find('%f[' .. ('b'):rep(1e5) .. ']')", STEPS),
        ("return ('x'):rep(2e5):gsub('^.*', ('%0'):rep(2e5))", "!it needs too much memory"),
        (
            "local s, n = (' '):rep(1e6), 0 return load(function() n = n + 1 return n < 9 and s or nil end)",
            STEPS,
        ),
    ] {
        assert_eq!(run(source), end, "{source}");
    }
}

#[test]
fn strict_limits_count_what_was_free() {
    let limits = Limits { steps: 20_000, ..LIMITS };
    for call in [
        "struct.size, s",
        "struct.pack, s",
        "struct.unpack, s, ''",
        "struct.unpack, 's', s",
        "struct.pack, 'sb', s",
        "tonumber, s, 16",
        "loadstring, '', s",
        "assert, false, s",
        "error, s",
        "rawequal, s, s",
        "rawget, t, s",
        "rawset, t, s, 1",
        "next, t, s",
        "table.maxn, t",
        "string.find, '', s",
        "string.gmatch, s, ''",
        "string.gsub, '', open, ''",
        "string.format, '%s%d', s",
        "table.concat, {s, t}",
        "cjson.encode, t",
        "string.gsub, s:sub(-32), '.+', many",
    ] {
        let source = format!(
            "local s = (' '):rep(2e4) local t, open, many = {{[s] = next}}, '[' .. s, ('%0'):rep(300) .. '%9' \
             for i = 1, 100 do pcall({call}) end return 1"
        );
        assert_eq!(
            run_within(Limits { edition: Edition::First, ..limits }, &source),
            "1",
            "{call}"
        );
        assert_eq!(run_within(limits, &source), "!it takes too many steps", "{call}");
    }
}

#[test]
fn code_and_captures_count() {
    let limits = Limits { bytes: 1 << 20, ..LIMITS };
    for (source, end) in [
        ("assert(loadstring('x=' .. ('a+'):rep(1e4) .. 'a', ''))", "too much memory"),
        (
            "local t = {} for i = 1, 20 do t[i] = assert(loadstring(('f()'):rep(1e3), '')) end",
            "too much memory",
        ),
        (
            "local a = ('a'):rep(5e4) \
             assert(loadstring('local ' .. a .. (' return function()'):rep(30) .. a .. '()' .. (' end'):rep(30), ''))",
            "too much memory",
        ),
        (
            "loadstring(('local a' .. (',a'):rep(190) .. ' return function()'):rep(20) .. ('b=b '):rep(2e3))",
            "too many steps",
        ),
        (
            "pcall(string.match, ('a'):rep(5e4), ('('):rep(31) .. '.*' .. (')'):rep(31) .. '(')",
            "too much memory",
        ),
    ] {
        assert_eq!(
            run_within(Limits { edition: Edition::First, ..limits }, source),
            "nil",
            "{source}"
        );
        assert!(run_within(limits, source).contains(end), "{source}");
    }
    let dropped = "for i = 1, 20 do assert(loadstring(('f()'):rep(1e3))) end";
    assert_eq!(run_within(limits, dropped), "nil");
}

#[test]
fn nan_has_no_sign() {
    let source = "local t = {[0.5] = 1} return next(t, 0/0) == next(t, -(0/0))";
    assert_eq!(run_within(Limits { edition: Edition::First, ..LIMITS }, source), "false");
    assert_eq!(run(source), "true");
}

#[test]
fn the_least_level_does_not_overflow() {
    assert_eq!(run("error('x', -1/0)"), "!1: x");
}

#[test]
fn the_least_offset_does_not_overflow() {
    assert!(run("struct.unpack('b', 'x', -1/0)").contains("too short"));
}

#[test]
fn an_argument_before_the_object_does_not_overflow() {
    assert_eq!(run("return ({[cmsgpack.pack] = type, f = table.foreach}):f(xpcall)"), "false");
}

mod editions;
