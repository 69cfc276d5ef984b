//! The README shows what the simulator prints and draws today.

#[path = "../../examples/lost_update.rs"]
#[expect(dead_code, reason = "these tests replace its `main`")]
mod lost_update;
#[path = "../../../tests/support/readme.rs"]
mod shown;

use std::panic::catch_unwind;

use hamok_sim::check;

use self::lost_update::{sell, sell_mended, shop};
use self::shown::{block_with, is_excerpt};
use crate::command::{first_run, output};

#[test]
fn the_readme_shows_the_bug_of_the_example_and_its_remedy() {
    let example = include_str!("../../examples/lost_update.rs").replace("\n    ", "\n");
    assert!(example.contains(block_with("SOLD.set")));
    assert!(example.contains(block_with("node.update")));

    check(0..10, || shop(sell_mended));
}

#[test]
fn the_readme_shows_the_report_of_the_example() {
    let panic = catch_unwind(|| check(0..10, || shop(sell))).expect_err("the example has a bug");
    let report = panic.downcast::<String>().expect("the message is the report");
    assert!(is_excerpt(block_with("counted"), &report), "{report}");
}

#[test]
fn the_picture_shows_the_first_run() {
    let (_, out, _) = output(first_run());
    let pictured = include_str!("../../picture/run.txt");
    assert!(pictured.contains("verified"), "{pictured}");
    assert!(is_excerpt(pictured, &out), "run sim/picture/take, since the story is now:\n{out}");
}
