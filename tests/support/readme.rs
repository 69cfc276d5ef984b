//! Compares the output that the README shows with that of a command. The tests of several crates include this file.

pub(crate) const README: &str = include_str!("../../README.md");

/// Returns the block of code or text in the README that contains `marker`.
pub(crate) fn block_with(marker: &str) -> &'static str {
    let mut blocks = README.split("```").skip(1).step_by(2);
    let block = blocks.find(|block| block.contains(marker)).expect("the README has such a block");
    let (_language, lines) = block.split_once('\n').expect("a block has lines");
    lines
}

/// Returns whether `output` contains all of `shown`, apart from numbers and the width of gaps. `…` stands for any text.
pub(crate) fn is_excerpt(shown: &str, output: &str) -> bool {
    let output = without_numbers(output);
    let mut rest = output.as_str();
    for part in shown.split('…') {
        match rest.split_once(&without_numbers(part)) {
            Some((_, after)) => rest = after,
            None => return false,
        }
    }
    true
}

fn without_numbers(text: &str) -> String {
    let text = text.replace(|letter: char| letter.is_ascii_digit(), "");
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ")
}

#[test]
fn an_excerpt_may_differ_in_numbers_but_not_in_words_or_their_order() {
    let output = "server 1:  set\nserver 2: push\nThat took 76 ms.\n";
    assert!(is_excerpt("server 3: set\n…\nThat took 105 ms.", output));
    assert!(!is_excerpt("server 1: set\nThat took 76 ms.", output));
    assert!(!is_excerpt("That took 76 ms.\n…\nserver 1: set", output));
    assert!(!is_excerpt("server 1: get", output));
}
