//! Histories that were once judged wrongly.

use crate::{Budget, Judgement, Level, format, map};

#[test]
fn what_was_misjudged_is_so_no_more() {
    for case in include_str!("../../../testdata/misjudged.txt").split("== ").skip(1) {
        let (title, text) = case.split_once('\n').unwrap();
        let level =
            Level::ALL.into_iter().find(|it| title.contains(&format!(" {}:", it.name()))).unwrap();
        let history = format::read(text.as_bytes(), &format::Options::default()).unwrap().history;
        match map::judge(&history, level, &map::Options::default(), Budget::default()) {
            Judgement::Holds if title.starts_with("holds") => {}
            Judgement::Fails(_) if title.starts_with("fails") => {}
            other => panic!("{title}: {other:?}"),
        }
    }
}

#[test]
fn a_counter_that_is_absent_has_counted_nothing() {
    for (one, nil) in [("1", "nil"), ("[7 1]", "[7 nil]")] {
        let events = [
            ("invoke", "add", one),
            ("ok", "add", one),
            ("invoke", "read", nil),
            ("ok", "read", nil),
        ];
        let line =
            |(kind, f, value)| format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n");
        let holds = [format::NilRead::Unknown, format::NilRead::Absent].map(|nil| {
            let object = Some(format::Object::Counter);
            let options = format::Options { nil: Some(nil), object, ..Default::default() };
            let history =
                format::read(events.map(line).concat().as_bytes(), &options).unwrap().history;
            let options = map::Options::default();
            map::judge(&history, Level::Linearizable, &options, Budget::default())
                == Judgement::Holds
        });
        assert_eq!(holds, [true, false], "{nil}");
    }
}
