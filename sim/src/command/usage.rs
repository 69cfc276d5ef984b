//! The table of all calls, options and settings of the library, and how often a swarm has used each.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use hamok_sim::Usage;

use super::output::Error;
use super::power::source_tree;

const FILE: &str = "sim/USAGE.md";
const HEAD: &str = "| item | seeds | uses | judged by | remark |\n|---|---|---|---|---|\n";

#[derive(Debug, Default)]
struct Row {
    /// Of the checker that has judged it in the most seeds.
    seeds: u64,
    uses: u64,
    codes: BTreeSet<String>,
    remark: String,
}

/// Compares the table with the library and with a swarm, or writes it first. Returns what is missing.
pub(super) fn check(usage: &Usage, writes: bool) -> Result<Vec<String>, Error> {
    let root = source_tree()?;
    let (path, items) = (root.join(FILE), items(&root)?);
    let text = fs::read_to_string(&path).map_err(|error| Error::file(&path, &error))?;
    let (introduction, table) = text.split_once(HEAD).unwrap_or((&text, ""));
    let mut rows = parse(table);
    if writes {
        rows = items.iter().map(|it| (it.clone(), rows.remove(it).unwrap_or_default())).collect();
    }
    for (item, code, reached) in usage.iter() {
        let of_trait = format!("Collection::{}", item.rsplit(':').next().unwrap_or(item));
        let Some(row) = rows.get_mut(if items.contains(item) { item } else { &of_trait }) else {
            continue;
        };
        (row.seeds, row.uses) = (row.seeds.max(reached.seeds), row.uses + reached.times);
        row.codes.extend(code.split_whitespace().map(str::to_owned));
    }
    if writes {
        let line = |(item, Row { seeds, uses, codes, remark }): (&String, &Row)| {
            let codes = Vec::from_iter(codes.iter().cloned()).join(" ");
            format!("| `{item}` | {seeds} | {uses} | {codes} | {remark} |\n")
        };
        let text = format!("{introduction}{HEAD}{}", String::from_iter(rows.iter().map(line)));
        fs::write(&path, text).map_err(|error| Error::file(&path, &error))?;
    }
    Ok(gaps(&items, &rows))
}

fn gaps(items: &BTreeSet<String>, rows: &BTreeMap<String, Row>) -> Vec<String> {
    let gap = |item| match rows.get(item) {
        None => Some(format!("{item} has no row in {FILE}; use it, and run `--usage write`")),
        Some(row) if (row.uses == 0 || row.codes.is_empty()) && row.remark.is_empty() => {
            Some(format!("{item} is not used or not judged, and {FILE} has no reason"))
        }
        Some(_) => None,
    };
    items.iter().filter_map(gap).collect()
}

/// Reads what is written by hand: the remarks, and the checkers of settings.
fn parse(table: &str) -> BTreeMap<String, Row> {
    let row = |line: &str| {
        let [_, item, _, _, codes, remark, _] =
            line.split('|').map(str::trim).collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let codes = codes.split_whitespace().filter(|_| item.starts_with("`Config::"));
        let (codes, remark) = (codes.map(str::to_owned).collect(), remark.to_owned());
        Some((item.trim_matches('`').to_owned(), Row { codes, remark, ..Row::default() }))
    };
    table.lines().filter_map(row).collect()
}

/// Returns the settings, and the public functions of the library that make or change a call.
fn items(root: &Path) -> Result<BTreeSet<String>, Error> {
    let (mut items, mut paths) = (BTreeSet::from_iter(Usage::settings()), vec![root.join("src")]);
    let basics_path = root.join("src/collections/handle_basics.rs");
    let basics = fs::read_to_string(&basics_path).map_err(|it| Error::file(&basics_path, &it))?;
    while let Some(path) = paths.pop() {
        let failed = |error| Error::file(&path, &error);
        if path.is_dir() {
            paths.extend(fs::read_dir(&path).map_err(failed)?.flatten().map(|entry| entry.path()));
        } else if path.extension().is_some_and(|it| it == "rs") && path != basics_path {
            let is_handle = path.starts_with(root.join("src/collections"));
            let source = fs::read_to_string(&path).map_err(failed)?;
            items.extend(functions(&source, is_handle));
            let invocations = source.lines().filter_map(|it| it.strip_prefix("handle_basics!("));
            for (kind, _) in invocations.filter_map(|it| it.split_once('<')) {
                items.extend(functions(&basics.replace("$kind", kind), true));
            }
        }
    }
    Ok(items)
}

/// Finds these functions in a file, as rustfmt lays it out.
fn functions(source: &str, has_handles: bool) -> Vec<String> {
    let word = |text: &str| -> String {
        text.trim_start().chars().take_while(|c| c.is_alphanumeric() || "_$".contains(*c)).collect()
    };
    // A macro gets the names of handles before `<`, and those of methods before `(first`.
    let expand = |name: String, end: &str| -> Vec<String> {
        let call = source
            .lines()
            .skip_while(|it| !it.starts_with("macro_rules!"))
            .skip_while(|it| *it != "}");
        let call: String = call.skip(2).take_while(|line| !line.is_empty()).collect();
        let names =
            call.match_indices(end).filter_map(|(at, _)| call[..at].rsplit([' ', '(']).next());
        if name.starts_with('$') { names.map(str::to_owned).collect() } else { vec![name] }
    };
    let (mut found, mut owner, mut is_trait, mut rest) = (Vec::new(), String::new(), false, source);
    while let Some((line, next)) = rest.split_once('\n') {
        let (code, signature) = (line.trim_start(), rest.split(['{', ';']).next().unwrap_or(line));
        rest = next;
        if let Some(name) = code.strip_prefix("pub trait ") {
            (owner, is_trait) = (word(name), true);
        } else if let Some(header) = code.strip_prefix("impl") {
            let mut depth = 0;
            let name = header.trim_start_matches(|c| {
                depth += i32::from(c == '<') - i32::from(c == '>');
                depth > 0 || c == '>'
            });
            (owner, is_trait) = (word(name), false);
        } else if let Some((before, name)) = code.split_once("fn ")
            && (["pub ", "pub const "].contains(&before) || is_trait && before.is_empty())
        {
            let result = signature.rsplit_once("->").map_or("", |(_, result)| result.trim());
            let is_call = ["Call", "Condition", "Field", "MapPrefix", "MapRange"]
                .iter()
                .any(|name| result.split(|c: char| !c.is_alphanumeric()).any(|word| word == *name));
            let is_option = signature.contains("self") && result.contains("Self");
            if is_call || has_handles && (is_option || signature.contains("&mut self")) {
                let owner = if line == code { "hamok".to_owned() } else { owner.clone() };
                for owner in expand(owner, "<") {
                    found.extend(
                        expand(word(name), "(first").iter().map(|it| format!("{owner}::{it}")),
                    );
                }
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_item_of_the_library_has_a_row() {
        let root = source_tree().expect("tests run in the source tree");
        let text = fs::read_to_string(root.join(FILE)).expect("it exists");
        let rows = parse(text.split_once(HEAD).expect("it has a table").1);
        assert_eq!(items(&root).expect("they can be read"), rows.into_keys().collect());
    }

    #[test]
    fn a_new_option_needs_a_row_with_a_use_or_a_reason() {
        let source = "impl<T: Codec<T>> Set<T> {\n    pub fn sorted(self) -> Self {\n    pub fn len(&self) -> u8 {\n";
        let items = BTreeSet::from_iter(functions(source, true));
        assert!(gaps(&items, &parse(""))[0].starts_with("Set::sorted has no row"));
        assert!(gaps(&items, &parse("| `Set::sorted` | 9 | 9 | RL | |"))[0].contains("not used"));
        assert_eq!(gaps(&items, &parse("| `Set::sorted` | 0 | 0 | | a reason |")), [""; 0]);
    }
}
