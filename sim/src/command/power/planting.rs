//! Inserts planted bugs into the source code. Each one is guarded by a switch, so that one build
//! contains all of them.

use std::ops::Range;

use super::mutant::Edit;

/// An edit of a planted bug, and the place of its original code in a file.
#[derive(Clone, Debug)]
struct Placed<'a> {
    bug: &'a str,
    edit: &'a Edit,
    range: Range<usize>,
}

/// Why an edit cannot be applied, and the bug that contains it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Misplaced {
    pub(super) bug: String,
    pub(super) reason: String,
}

/// Applies edits, given with the ids of their bugs, to the text of one source file.
///
/// All edits refer to the text without any bug, so their order does not matter.
pub(super) fn plant(text: &str, edits: &[(&str, &Edit)]) -> Result<String, Misplaced> {
    let mut placed = Vec::new();
    for &(bug, edit) in edits {
        let range =
            place(text, edit).map_err(|reason| Misplaced { bug: bug.to_owned(), reason })?;
        placed.push(Placed { bug, edit, range });
    }
    // An edit precedes those that it contains.
    placed.sort_by_key(|placed| (placed.range.start, usize::MAX - placed.range.end));
    let mut planted = String::new();
    write(text, 0..text.len(), &placed, &mut planted)?;
    Ok(planted)
}

/// Writes the part `range` of `text`. The original code of an edit may contain that of others.
fn write(
    text: &str,
    range: Range<usize>,
    edits: &[Placed<'_>],
    planted: &mut String,
) -> Result<(), Misplaced> {
    let mut position = range.start;
    let mut rest = edits;
    while let Some((outer, others)) = rest.split_first() {
        let Range { start, end } = outer.range.clone();
        let count = others.iter().take_while(|other| other.range.start < end).count();
        let (inner, after) = others.split_at(count);
        if let Some(other) = inner.iter().find(|other| other.range.end > end) {
            let reason = format!("its code overlaps with that of {}; quote more of it", other.bug);
            return Err(Misplaced { bug: outer.bug.to_owned(), reason });
        }
        planted.push_str(&text[position..start]);
        // Parentheses allow an expression to continue after it.
        let is_expression = !text[start..end].ends_with([';', '}']);
        planted.push_str(if is_expression { "(" } else { "" });
        let Edit { buggy, .. } = outer.edit;
        planted.push_str(&format!("if ::hamok::planted({:?}) {{ {buggy}\n}} else {{ ", outer.bug));
        write(text, start..end, inner, planted)?;
        planted.push_str(if is_expression { "\n})" } else { "\n}" });
        (position, rest) = (end, after);
    }
    planted.push_str(&text[position..range.end]);
    Ok(())
}

/// Returns the place of the original code, which must occur exactly once.
fn place(text: &str, edit: &Edit) -> Result<Range<usize>, String> {
    let Edit { file, function, original, .. } = edit;
    let code = original.trim();
    if code.starts_with("let ") && code.find(';') == Some(code.len() - 1) {
        return Err("it replaces a `let` statement; replace only its right side".to_owned());
    }
    let tests = text.find("\n#[cfg(test)]\nmod ").unwrap_or(text.len());
    let whole = 0..tests;
    let (scopes, scope) = match function {
        None => (vec![whole], format!("{file} without its tests")),
        Some(name) => (functions(&text[..tests], name), format!("`{name}` in {file}")),
    };
    if scopes.is_empty() {
        return Err(format!("there is no function {scope}"));
    }
    let mut places: Vec<Range<usize>> =
        scopes.into_iter().flat_map(|scope| find(text, scope, original)).collect();
    if let Some(line) = edit.line {
        places.retain(|place| text[..place.start].matches('\n').count() + 1 == line);
    }
    match places.as_slice() {
        [place] => Ok(place.clone()),
        _ => {
            let count = places.len();
            Err(format!("this code occurs {count} times in {scope}, and not once:\n{original}"))
        }
    }
}

/// Returns all places of `code` in a part of `text`. White space is ignored, so that a formatter
/// may break the lines differently.
fn find(text: &str, scope: Range<usize>, code: &str) -> Vec<Range<usize>> {
    let wanted: Vec<char> = code.chars().filter(|c| !c.is_whitespace()).collect();
    let letters: Vec<(usize, char)> = text[scope.clone()]
        .char_indices()
        .filter(|(_, c)| !c.is_whitespace())
        .map(|(offset, c)| (scope.start + offset, c))
        .collect();
    letters
        .windows(wanted.len().max(1))
        .filter(|window| window.iter().map(|(_, c)| c).eq(&wanted))
        .map(|window| {
            let (last, letter) = window[window.len() - 1];
            window[0].0..last + letter.len_utf8()
        })
        .collect()
}

/// Returns the functions with this name, as rustfmt lays them out: from the line of `fn` to the
/// closing brace with the same indentation.
fn functions(text: &str, name: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut open: Option<(usize, String)> = None;
    let mut offset = 0;
    for line in text.split_inclusive('\n') {
        let code = line.trim_end();
        let rest = code.split_once("fn ").and_then(|(_, rest)| rest.strip_prefix(name));
        let is_declaration = rest.is_some_and(|rest| rest.starts_with(['(', '<']));
        if open.is_none() && is_declaration {
            let indentation = &code[..code.len() - code.trim_start().len()];
            open = Some((offset, format!("{indentation}}}")));
        }
        offset += line.len();
        let is_end = |closing: &str| code == closing || (is_declaration && code.ends_with('}'));
        if let Some((start, _)) = open.take_if(|(_, closing)| is_end(closing)) {
            found.push(start..offset);
        }
    }
    found
}

/// The function that reads the switch, for the root of the library.
pub(super) const SWITCH: &str = r#"
extern crate self as hamok;
extern crate std as planting;

/// Whether a planted bug is selected. `HAMOK_PLANTED` selects one for the whole process. With the value `reached`,
/// the process instead prints the bugs whose code it runs.
pub fn planted(bug: &'static str) -> bool {
    use planting::{collections::BTreeSet, string::String, sync::Mutex, sync::OnceLock};
    static SELECTED: OnceLock<String> = OnceLock::new();
    static REACHED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

    let selected = SELECTED.get_or_init(|| planting::env::var("HAMOK_PLANTED").unwrap_or_default());
    if selected == "reached" && REACHED.lock().unwrap().insert(bug) {
        planting::eprintln!("reached {bug}");
    }
    selected == bug
}
"#;

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "\
fn sum(a: u64) -> u64 {
    let b = a
        + 1;
    b
}
fn other() {
    x();
}
";

    fn edit(function: Option<&str>, original: &str, buggy: &str) -> Edit {
        Edit {
            file: "src/a.rs".to_owned(),
            function: function.map(str::to_owned),
            line: None,
            original: original.to_owned(),
            buggy: buggy.to_owned(),
        }
    }

    fn planted(edits: &[Edit]) -> Result<String, Misplaced> {
        let edits: Vec<(&str, &Edit)> = ["X1", "X2", "X3"].into_iter().zip(edits).collect();
        plant(SOURCE, &edits)
    }

    #[test]
    fn bugs_in_the_same_code_are_nested() {
        let edits = [
            edit(None, "1", "2"),
            edit(Some("sum"), "a + 1", "a"),
            edit(Some("other"), "x();", "y();"),
        ];
        let expected = "\
fn sum(a: u64) -> u64 {
    let b = (if ::hamok::planted(\"X2\") { a
} else { a
        + (if ::hamok::planted(\"X1\") { 2
} else { 1
})
});
    b
}
fn other() {
    if ::hamok::planted(\"X3\") { y();
} else { x();
}
}
";
        assert_eq!(planted(&edits).as_deref(), Ok(expected));
        let reversed = [edits[1].clone(), edits[0].clone()];
        let text = planted(&reversed).expect("the order does not matter");
        assert!(text.contains("+ (if ::hamok::planted(\"X2\") { 2"), "{text}");
    }

    #[test]
    fn code_must_occur_once() {
        let reason = |edit: Edit| planted(&[edit]).expect_err("it cannot be placed").reason;
        assert!(reason(edit(None, "gone", "")).contains("occurs 0 times in src/a.rs"));
        assert!(reason(edit(Some("sum"), "a", "")).contains("occurs 2 times in `sum`"));
        assert!(reason(edit(Some("gone"), "a", "")).contains("no function `gone` in src/a.rs"));
        assert!(reason(edit(None, "let b = a + 1;", "")).contains("right side"));
    }

    #[test]
    fn a_line_selects_one_of_several_places() {
        let text =
            planted(&[Edit { line: Some(4), ..edit(None, "b", "0") }]).expect("it is placed");
        assert!(text.contains("+ 1;\n    (if ::hamok::planted(\"X1\") { 0"), "{text}");
    }

    #[test]
    fn overlapping_edits_name_both_bugs() {
        let edits = [edit(None, "a + 1; b", ""), edit(None, "b } fn", "")];
        let Misplaced { bug, reason } = planted(&edits).expect_err("they overlap");
        assert_eq!(bug, "X1");
        assert!(reason.contains("X2"), "{reason}");
    }
}
