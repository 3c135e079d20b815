use super::*;
use crate::model::Part;
use stdx::Bytes;

/// The verdict on operations of which each ends before the next begins: `+a` pushes, `-a` pops, `-` finds nothing,
/// `?` pops who knows what, `~a` pushes without an answer, `=ab` reads.
fn judged(history: &str) -> String {
    let mut seen = Seen::default();
    for (at, word) in (0..).step_by(2).zip(history.split(' ')) {
        let list: Vec<u8> = word[1..].bytes().flat_map(|it| [it, b' ']).collect();
        let value = (!list.is_empty()).then(|| Bytes::from(list));
        let (command, answer) = match &word[..1] {
            "+" | "~" => (Command::Push(value.unwrap()), Answer::Int(1)),
            "=" => (Command::Elements, Answer::Value(value)),
            _ => (Command::Shift, Answer::Value(value)),
        };
        let number = seen.history.invoked(0, vec![Part { key: Key::from(&b"q"[..]), command }], at);
        if !word.starts_with(['?', '~']) {
            seen.history.returned(number, at + 1, Outcome::Ok(vec![answer]));
        }
    }
    seen.queues(Duration::ZERO).map_or_else(|(why, _)| why, |()| "sound".into())
}

#[test]
fn each_way_of_being_wrong_is_named() {
    for (history, verdict) in [
        ("- +a +b =ab -a =b -b =", "sound"),
        ("? +a +b -b +c ? -", "sound"),
        ("-a +a", "a was not pushed"),
        ("+a -a -a", "a is taken twice"),
        ("+a +b =ba", "a is out of its place"),
        ("+a =aa", "a is out of its place"),
        ("+a -a =a", "a is there though taken"),
        ("+a +b -b -a", "a was passed over"),
        ("? +a - =a", "a was passed over"),
        ("? +a +b =a", "b is gone before an older one"),
        ("~a = ~b -b =a", "sound"),
        ("~a =a =", "a is lost"),
        ("+a = ?", "a is lost"),
        ("? +a +b =", "b is lost"),
    ] {
        assert!(judged(history).contains(verdict), "{history}: {}", judged(history));
    }
}
