//! The table of reasons has exactly the public errors and events, and its rows name what checks them.

use std::path::Path;

use crate::variants;

const TABLE: &str = include_str!("../../REASONS.md");

#[test]
fn each_variant_has_a_row() {
    let missing = variants::without_row(variants::all_variants(), TABLE);
    assert!(missing.is_empty(), "add rows to sim/REASONS.md that state the causes of {missing:?}");
}

#[test]
fn a_new_variant_or_a_new_error_has_no_row() {
    let outcome = include_str!("../../../src/interface/outcome.rs");
    let missing = |source: &str| variants::without_row(variants::variants(source, ""), TABLE);
    assert_eq!(missing(outcome), [""; 0]);
    let extended = outcome.replacen("    Halted,\n", "    Halted,\n    Later { ticks: u64 },\n", 1);
    assert_eq!(missing(&extended), ["NotExecuted::Later"]);
    assert_eq!(missing("pub enum Odd {\n    One(u8),\n}\nimpl Error for Odd {}\n"), ["Odd::One"]);
}

#[test]
fn each_row_has_a_variant_a_reason_and_an_existing_file() {
    let all = variants::all_variants();
    for row in TABLE.lines().filter_map(|line| line.strip_prefix("| `")) {
        let [variant, reason, file] = row.split(" | ").collect::<Vec<_>>()[..] else {
            panic!("{row}")
        };
        let variant = variant.trim_end_matches('`');
        assert!(all.iter().any(|it| it == variant) && reason.len() > 10, "{row}");
        let path = file.split('`').nth(1).map(|it| Path::new("..").join(it));
        assert!(path.is_some_and(|it| it.is_file()), "{row}");
    }
}
