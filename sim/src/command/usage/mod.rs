//! Checks that the simulator uses each call and each setting of the library, or that `sim/USAGE.md` has a reason.
//!
//! `items.rs` finds the calls in the source code of the library.

mod items;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use hamok_sim::searches::Usage;

use self::items::Items;
use super::output::{Error, Exit, note};
use super::power::source_tree;

const FILE: &str = "sim/USAGE.md";
/// The first lines of the table that is generated. It ends the file.
const CALLS: &str =
    "## Calls and settings\n\n| item | seeds | uses | judged by |\n|---|---|---|---|\n";

#[derive(Debug, Default)]
struct Row {
    /// Of the checker that has judged it in the most seeds.
    seeds: u64,
    uses: u64,
    codes: BTreeSet<String>,
}

/// Compares the file with the library, or writes it first. Prints what is missing. Without the `usage` of a
/// swarm, it keeps the counts in the file.
pub(super) fn report(usage: Option<&Usage>, writes: bool) -> Result<Exit, Error> {
    let gaps = check(usage, writes)?;
    for gap in &gaps {
        note(&format!("hamok-sim: {gap}"));
    }
    Ok(if gaps.is_empty() { Exit::Pass } else { Exit::NotReached })
}

fn check(usage: Option<&Usage>, writes: bool) -> Result<Vec<String>, Error> {
    let root = source_tree()?;
    let (path, items) = (root.join(FILE), items::read(&root)?);
    let mut text = fs::read_to_string(&path).map_err(|error| Error::file(&path, &error))?;
    let rows = count(&items, &text, usage);
    if writes {
        text = format!("{}{}", written_part(&text), table(&rows));
        fs::write(&path, &text).map_err(|error| Error::file(&path, &error))?;
    }
    Ok(gaps(&rows, &text))
}

fn written_part(text: &str) -> &str {
    text.split(CALLS).next().unwrap_or(text)
}

/// Returns the items in the first column of tables: `Type::item`, or `item` after another one of its type.
fn named(text: &str) -> BTreeSet<String> {
    let mut items = BTreeSet::new();
    let mut owner = "";
    for row in text.lines().filter(|line| line.starts_with("| `")) {
        let column = row.split('|').nth(1).unwrap_or_default();
        for name in column.split('`').skip(1).step_by(2) {
            let (of, item) = name.rsplit_once("::").unwrap_or((owner, name));
            owner = of;
            items.insert(format!("{owner}::{item}"));
        }
    }
    items
}

/// Returns a row for each call and setting. The checkers of settings are written by hand.
fn count(items: &Items, text: &str, usage: Option<&Usage>) -> BTreeMap<String, Row> {
    let mut rows = BTreeMap::from_iter(items.iter().map(|item| (item.clone(), Row::default())));
    for line in text.split(CALLS).skip(1).flat_map(str::lines) {
        if let [_, item, seeds, uses, codes, ..] =
            Vec::from_iter(line.split('|').map(str::trim))[..]
            && let Some(row) = rows.get_mut(item.trim_matches('`'))
        {
            let keeps = usage.is_none() || item.starts_with("`Config::");
            row.codes.extend(codes.split_whitespace().filter(|_| keeps).map(str::to_owned));
            [row.seeds, row.uses] =
                [seeds, uses].map(|it| it.parse().ok().filter(|_| usage.is_none()).unwrap_or(0));
        }
    }
    for (item, code, reached) in usage.iter().flat_map(|it| it.iter()) {
        let of_trait = format!("Collection::{}", item.rsplit(':').next().unwrap_or(item));
        if let Some(row) = rows.get_mut(if items.contains(item) { item } else { &of_trait }) {
            (row.seeds, row.uses) = (row.seeds.max(reached.seeds), row.uses + reached.times);
            row.codes.extend(code.split_whitespace().map(str::to_owned));
        }
    }
    rows
}

fn table(rows: &BTreeMap<String, Row>) -> String {
    let mut text = CALLS.to_owned();
    for (item, Row { seeds, uses, codes }) in rows {
        let codes = Vec::from_iter(codes.iter().cloned()).join(" ");
        text += &format!("| `{item}` | {seeds} | {uses} | {codes} |\n");
    }
    text
}

fn gaps(rows: &BTreeMap<String, Row>, text: &str) -> Vec<String> {
    let (written, generated) = text.split_at(written_part(text).len());
    let reasons = named(written);
    let listed = named(generated);

    let mut gaps = Vec::new();
    for (item, row) in rows.iter().filter(|(item, _)| !reasons.contains(*item)) {
        if row.uses == 0 || row.codes.is_empty() {
            gaps.push(format!(
                "{item} is not used or not judged; use it, or add a reason to {FILE}"
            ));
        } else if !listed.contains(item) {
            gaps.push(format!("{item} is not in {FILE}; run `hamok-sim usage --write`"));
        }
    }
    for item in reasons.union(&listed).filter(|item| !rows.contains_key(*item)) {
        gaps.push(format!("{FILE} lists {item}, which is no call and no setting"));
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_call_and_setting_is_used_or_has_a_reason() {
        let gaps = check(None, false).unwrap_or_else(|error| panic!("{error}"));
        assert!(gaps.is_empty(), "{}", gaps.join("\n"));
    }

    #[test]
    fn a_new_call_needs_a_use_or_a_reason() {
        let library = "impl<T: Codec<T>> Set<T> {\n    pub fn add(&self) -> Call<()> {\n    \
            pub fn len(&self) -> u8 {\n}\n";
        let items = items::find(&[("src/set.rs".into(), library.into())]);
        let gaps = |text: &str| gaps(&count(&items, text, None), text);

        assert_eq!(Vec::from_iter(&items), ["Set::add"]);
        assert!(gaps("")[0].starts_with("Set::add is not used"));
        assert_eq!(gaps("| `Set::add` | a reason |\n"), [""; 0]);
        assert_eq!(gaps(&format!("{CALLS}| `Set::add` | 3 | 9 | RF |\n")), [""; 0]);
        assert!(gaps("| `Set::add`, `len` | a reason |\n")[0].contains("lists Set::len"));
    }
}
