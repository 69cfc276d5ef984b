//! Digests of the complete state of a node.

use std::fmt::Write as _;

use hamok::Node;

use super::interning::digest;

/// Returns a digest of everything that a node contains, except the fields in [`IGNORED`].
///
/// It uses the debug output, and so includes fields that are added to the library later. Long byte
/// strings count with their first bytes and their length.
pub(super) fn fingerprint(node: &Node, buffer: &mut String) -> u64 {
    buffer.clear();
    write!(buffer, "{node:?}").expect("text grows in memory");
    let (mut kept, mut rest) = (Vec::with_capacity(buffer.len()), buffer.as_str());
    while let Some(end) = rest.find(": ") {
        let (before, value) = (&rest[..end], &rest[end + 2..]);
        kept.extend_from_slice(before.as_bytes());
        let name = before.rsplit([' ', '(', '[', '{']).next().unwrap_or_default();
        rest = if IGNORED.contains(&name) { &value[value_len(value)..] } else { value };
    }
    kept.extend_from_slice(rest.as_bytes());
    digest(&kept)
}

/// Returns the length of the value at the start of a debug output.
fn value_len(text: &str) -> usize {
    let mut depth = 0_usize;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'{' | b'(' | b'[' => depth += 1,
            b'}' | b')' | b']' | b',' if depth == 0 => return at,
            b'}' | b')' | b']' => depth -= 1,
            _ => {}
        }
    }
    text.len()
}

/// Statistics, and memory that is reused. They have no effect on what a node does.
const IGNORED: &[&str] = &["counters", "buffer"];

#[cfg(test)]
mod tests {
    use hamok::embedding::{Bootstrap, Incarnation, Input};
    use hamok::{Config, NodeId, Ticks};

    use super::*;

    #[test]
    fn a_value_ends_before_the_next_field() {
        for (text, expected) in [
            ("7, b: 1 }", "7"),
            ("A { x: (1, 2), y: [3] }, b: 1", "A { x: (1, 2), y: [3] }"),
            ("7 }", "7 "),
            ("7", "7"),
        ] {
            assert_eq!(&text[..value_len(text)], expected);
        }
    }

    #[test]
    fn only_statistics_are_ignored() {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut node = Node::new(config).expect("the configuration is valid");
        let mut buffer = String::new();
        let mut after = |input| {
            let outputs = node.step(input);
            (fingerprint(&node, &mut buffer), node.status().counters, outputs)
        };
        let (first, ..) = after(Input::Tick(Ticks::new(1)));
        assert_eq!(after(Input::Tick(Ticks::ZERO)).0, first);
        assert_ne!(after(Input::Tick(Ticks::new(1))).0, first, "the time differs");
    }
}
