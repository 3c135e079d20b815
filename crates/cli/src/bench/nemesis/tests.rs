//! The order of a rolling upgrade.

use super::rolling;

#[test]
fn an_upgrade_is_taken_back_on_each_node_but_the_last() {
    assert_eq!(rolling(3, 2).collect::<Vec<_>>(), [2, 2, 2, 0, 0, 0, 1]);
    assert_eq!(rolling(1, 0).collect::<Vec<_>>(), [0]);
}
