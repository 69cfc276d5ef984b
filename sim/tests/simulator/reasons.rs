//! The table of reasons has exactly the public errors and events, and its rows name what checks them.

#[path = "../../build.rs"]
#[expect(dead_code, reason = "only Cargo calls its `main`")]
mod build;

use std::path::Path;

const TABLE: &str = include_str!("../../REASONS.md");

#[test]
fn a_new_variant_or_a_new_error_has_no_row() {
    let outcome = include_str!("../../../src/interface/outcome.rs");
    let missing = |source: &str| build::without_row(build::variants(source, ""), TABLE);
    assert_eq!(missing(outcome), [""; 0]);
    let extended = outcome.replacen("    Halted,\n", "    Halted,\n    Later { ticks: u64 },\n", 1);
    assert_eq!(missing(&extended), ["NotExecuted::Later"]);
    assert_eq!(missing("pub enum Odd {\n    One(u8),\n}\nimpl Error for Odd {}\n"), ["Odd::One"]);
}

#[test]
fn each_row_has_a_variant_a_reason_and_an_existing_file() {
    let variants = build::all_variants();
    for row in TABLE.lines().filter_map(|line| line.strip_prefix("| `")) {
        let [variant, reason, file] = row.split(" | ").collect::<Vec<_>>()[..] else {
            panic!("{row}")
        };
        let variant = variant.trim_end_matches('`');
        assert!(variants.iter().any(|it| it == variant) && reason.len() > 10, "{row}");
        let path = file.split('`').nth(1).map(|it| Path::new("..").join(it));
        assert!(path.is_some_and(|it| it.is_file()), "{row}");
    }
}
