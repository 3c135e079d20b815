//! `math`, computed in Rust: the C library's results differ from one to the next.

use super::{Results, Run, args, number};
use crate::value::Value;
use crate::vm::{Fault, Vm};

pub(super) static ALL: &[(&str, Run)] = &[
    ("abs", |vm, given| number(args::number(vm, &given, 0)?.abs())),
    ("acos", |vm, given| number(libm::acos(args::number(vm, &given, 0)?))),
    ("asin", |vm, given| number(libm::asin(args::number(vm, &given, 0)?))),
    ("atan", |vm, given| number(libm::atan(args::number(vm, &given, 0)?))),
    ("atan2", |vm, given| {
        number(libm::atan2(args::number(vm, &given, 0)?, args::number(vm, &given, 1)?))
    }),
    ("ceil", |vm, given| number(libm::ceil(args::number(vm, &given, 0)?))),
    ("cos", |vm, given| number(libm::cos(args::number(vm, &given, 0)?))),
    ("cosh", |vm, given| number(libm::cosh(args::number(vm, &given, 0)?))),
    ("deg", |vm, given| number(args::number(vm, &given, 0)? / (core::f64::consts::PI / 180.0))),
    ("exp", |vm, given| number(libm::exp(args::number(vm, &given, 0)?))),
    ("floor", |vm, given| number(libm::floor(args::number(vm, &given, 0)?))),
    ("fmod", |vm, given| {
        number(libm::fmod(args::number(vm, &given, 0)?, args::number(vm, &given, 1)?))
    }),
    ("frexp", frexp),
    ("ldexp", ldexp),
    ("log", |vm, given| number(libm::log(args::number(vm, &given, 0)?))),
    ("log10", |vm, given| number(libm::log10(args::number(vm, &given, 0)?))),
    ("max", |vm, given| extreme(vm, &given, |one, best| one > best)),
    ("min", |vm, given| extreme(vm, &given, |one, best| one < best)),
    ("mod", |vm, given| {
        number(libm::fmod(args::number(vm, &given, 0)?, args::number(vm, &given, 1)?))
    }),
    ("modf", modf),
    ("pow", |vm, given| {
        number(libm::pow(args::number(vm, &given, 0)?, args::number(vm, &given, 1)?))
    }),
    ("rad", |vm, given| number(args::number(vm, &given, 0)? * (core::f64::consts::PI / 180.0))),
    ("random", random),
    ("randomseed", random_seed),
    ("sin", |vm, given| number(libm::sin(args::number(vm, &given, 0)?))),
    ("sinh", |vm, given| number(libm::sinh(args::number(vm, &given, 0)?))),
    ("sqrt", |vm, given| number(libm::sqrt(args::number(vm, &given, 0)?))),
    ("tan", |vm, given| number(libm::tan(args::number(vm, &given, 0)?))),
    ("tanh", |vm, given| number(libm::tanh(args::number(vm, &given, 0)?))),
];

fn frexp(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let (part, power) = libm::frexp(args::number(vm, &given, 0)?);
    Ok(vec![Value::Number(part), Value::Number(power.into())])
}

fn ldexp(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let power = args::integer(vm, &given, 1)?.clamp(-9_999, 9_999);
    number(libm::ldexp(args::number(vm, &given, 0)?, power as i32))
}

fn modf(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let value = args::number(vm, &given, 0)?;
    let whole = libm::trunc(value);
    let part = if value.is_infinite() { 0.0 } else { value - whole };
    Ok(vec![Value::Number(whole), Value::Number(part)])
}

fn extreme(vm: &mut Vm<'_>, given: &[Value], better: fn(f64, f64) -> bool) -> Results {
    let mut best = args::number(vm, given, 0)?;
    for i in 1..given.len() {
        let one = args::number(vm, given, i)?;
        if better(one, best) {
            best = one;
        }
    }
    number(best)
}

/// The generator of `lrand48`, as Redis has it.
pub(crate) fn seed(vm: &mut Vm<'_>, seed: i64) {
    vm.random = (u64::from(seed as u32) << 16) | 0x330e;
}

fn random(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    vm.random = vm.random.wrapping_mul(0x5_deec_e66d).wrapping_add(0xb) & ((1 << 48) - 1);
    let most = f64::from(i32::MAX);
    let drawn = ((vm.random >> 17) % i32::MAX as u64) as f64 / most;
    let (low, high) = match given.len() {
        0 => return number(drawn),
        1 => (1, args::integer(vm, &given, 0)?),
        2 => (args::integer(vm, &given, 0)?, args::integer(vm, &given, 1)?),
        _ => return Err(Fault::Text("wrong number of arguments".into())),
    };
    if low > high {
        return Err(Fault::Argument(given.len(), "interval is empty".into()));
    }
    number(libm::floor(drawn * (high as f64 - low as f64 + 1.0)) + low as f64)
}

fn random_seed(vm: &mut Vm<'_>, given: Vec<Value>) -> Results {
    let wanted = args::integer(vm, &given, 0)?;
    seed(vm, wanted);
    Ok(Vec::new())
}
