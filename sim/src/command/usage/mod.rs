//! Checks that the simulator uses each public item of the library, or that `sim/USAGE.md` has a reason.

mod items;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use hamok_sim::Usage;

use self::items::{Items, Status};
use super::output::{Error, Exit};
use super::power::source_tree;

const FILE: &str = "sim/USAGE.md";
/// The first lines of the two tables that are generated. They end the file.
const OTHERS: &str = "## Other items\n\n| type | used | plain |\n|---|---|---|\n";
const CALLS: &str =
    "\n## Calls and settings\n\n| item | seeds | uses | judged by |\n|---|---|---|---|\n";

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
    gaps.iter().for_each(|gap| eprintln!("hamok-sim: {gap}"));
    Ok(if gaps.is_empty() { Exit::Pass } else { Exit::NotReached })
}

fn check(usage: Option<&Usage>, writes: bool) -> Result<Vec<String>, Error> {
    let root = source_tree()?;
    let (path, items) = (root.join(FILE), items::read(&root)?);
    let mut text = fs::read_to_string(&path).map_err(|error| Error::file(&path, &error))?;
    let rows = count(&items, &text, usage);
    if writes {
        text = format!("{}{}", written_part(&text), tables(&items, &rows, &text));
        fs::write(&path, &text).map_err(|error| Error::file(&path, &error))?;
    }
    Ok(gaps(&items, &rows, &text))
}

fn written_part(text: &str) -> &str {
    text.split(OTHERS).next().unwrap_or(text)
}

/// Returns the items that the rows of tables name: `Type::item`, or `Type` followed by `item`.
fn named(text: &str, columns: usize) -> BTreeSet<String> {
    let (mut items, mut owner) = (BTreeSet::new(), "");
    for line in text.lines().filter(|line| line.starts_with("| `")) {
        let names =
            line.split('|').skip(1).take(columns).flat_map(|it| it.split('`').skip(1).step_by(2));
        for (position, name) in names.enumerate() {
            match name.rsplit_once("::") {
                _ if position == 0 && columns > 1 => owner = name,
                Some((before, _)) => (owner, _) = (before, items.insert(name.to_owned())),
                None => _ = items.insert(format!("{owner}::{name}")),
            }
        }
    }
    items
}

/// Returns a row for each call and setting. The checkers of settings are written by hand.
fn count(items: &Items, text: &str, usage: Option<&Usage>) -> BTreeMap<String, Row> {
    let calls = items.iter().filter(|it| *it.1 == Status::Counted);
    let mut rows = BTreeMap::from_iter(calls.map(|it| (it.0.clone(), Row::default())));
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
        if let Some(row) = rows.get_mut(if items.contains_key(item) { item } else { &of_trait }) {
            (row.seeds, row.uses) = (row.seeds.max(reached.seeds), row.uses + reached.times);
            row.codes.extend(code.split_whitespace().map(str::to_owned));
        }
    }
    rows
}

fn tables(items: &Items, rows: &BTreeMap<String, Row>, text: &str) -> String {
    let (reasons, mut types) = (named(written_part(text), 1), BTreeMap::<&str, [String; 2]>::new());
    for (item, status) in items.iter().filter(|it| !reasons.contains(it.0)) {
        if let (Some((owner, name)), Status::Used | Status::Plain) =
            (item.rsplit_once("::"), status)
        {
            types.entry(owner).or_default()[usize::from(*status == Status::Plain)] +=
                &format!("`{name}` ");
        }
    }
    let others =
        types.iter().map(|(owner, [used, plain])| format!("| `{owner}` | {used}| {plain}|\n"));
    let calls = rows.iter().map(|(item, Row { seeds, uses, codes })| {
        format!(
            "| `{item}` | {seeds} | {uses} | {} |\n",
            Vec::from_iter(codes.iter().cloned()).join(" ")
        )
    });
    format!("{OTHERS}{}{CALLS}{}", String::from_iter(others), String::from_iter(calls))
}

fn gaps(items: &Items, rows: &BTreeMap<String, Row>, text: &str) -> Vec<String> {
    let (others, calls) = text[written_part(text).len()..].split_once(CALLS).unwrap_or_default();
    let (reasons, listed) = (named(written_part(text), 1), &named(others, 3) | &named(calls, 1));
    let gap = |(item, status): (&String, &Status)| {
        let is_idle = rows.get(item).is_some_and(|row| row.uses == 0 || row.codes.is_empty());
        if reasons.contains(item) {
            None
        } else if is_idle || *status == Status::Unused {
            Some(format!("{item} is not used or not judged; use it, or add a reason to {FILE}"))
        } else {
            (!listed.contains(item))
                .then(|| format!("{item} is not in {FILE}; run `hamok-sim usage --write`"))
        }
    };
    let gone = reasons.union(&listed).filter(|item| !items.contains_key(*item));
    items
        .iter()
        .filter_map(gap)
        .chain(gone.map(|it| format!("{FILE} lists {it}, which is not public")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_public_item_is_used_or_has_a_reason() {
        let gaps = check(None, false).unwrap_or_else(|error| panic!("{error}"));
        assert!(gaps.is_empty(), "{}", gaps.join("\n"));
    }

    #[test]
    fn a_new_item_needs_a_use_or_a_reason() {
        let library = "pub enum Order {\n    Up,\n    Down { by: u8 },\n}\nimpl<T: Codec<T>> Set<T> {\n    \
            pub fn add(&self) -> Call<()> {\n    pub fn sort(&self, order: Order) {\n    pub fn len(&self) -> u8 {\n        1\n    }\n}\n";
        let items = items::find(&[
            ("src/set.rs".into(), library.into()),
            ("sim/src/a.rs".into(), "a.sort(Order::Up)".into()),
        ]);
        let gaps = |reasons: &str| {
            let rows = count(&items, "", None);
            let gaps = gaps(&items, &rows, &format!("{reasons}{}", tables(&items, &rows, reasons)));
            gaps.iter().filter_map(|it| it.split(' ').next()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(gaps(""), "Order::Down Order::Down.by Set::add");
        assert_eq!(gaps("| `Order::Down`, `Down.by`, `Set::add` | a reason |\n"), "");
        assert_eq!(self::gaps(&items, &BTreeMap::new(), "").len(), items.len());
    }
}
