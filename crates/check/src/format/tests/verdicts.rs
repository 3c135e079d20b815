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
