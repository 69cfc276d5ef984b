//! Finds the public items in the source code, as rustfmt lays it out, and whether the simulator names them.
//!
//! The lint `unreachable_pub` ensures that each `pub` item is public.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use hamok_sim::Usage;

use crate::command::output::Error;

pub(super) type Items = BTreeMap<String, Status>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// A call or a setting, whose uses a swarm counts.
    Counted,
    Used,
    /// An unused accessor, conversion or constant.
    Plain,
    Unused,
}

/// A function, a constant, a variant or a field.
struct Item {
    /// The position of its crate in [`CRATES`].
    layer: usize,
    owner: String,
    name: String,
    /// If nothing names it.
    status: Status,
    /// The parameters of a function, or the declaration of a variant or a field.
    types: String,
    is_member: bool,
}

/// Each crate may use those before it.
const CRATES: [(&str, &str); 4] =
    [("src", "hamok"), ("app/src", "hamok_app"), ("server/src", "hamok_server"), ("sim/src", "")];
/// The library creates these types and its errors. Programs only pass them on.
const RESULTS: [&str; 8] =
    ["Event", "Failure", "Status", "Output", "GuestOutput", "Item", "Job", "MemberReport"];

pub(super) fn read(root: &Path) -> Result<Items, Error> {
    let (mut files, mut paths) = (Vec::new(), CRATES.map(|it| it.0.to_owned()).to_vec());
    while let Some(name) = paths.pop() {
        let path = root.join(&name);
        if let Ok(entries) = fs::read_dir(&path) {
            paths
                .extend(entries.flatten().map(|it| format!("{name}/{}", it.file_name().display())));
        } else if name.ends_with(".rs") && !name.contains("/test") && !name.contains("command/") {
            let text = fs::read_to_string(&path).map_err(|error| Error::file(&path, &error))?;
            let code = text.split("#[cfg(test)]\nmod tests {").take(1).flat_map(str::lines);
            let code = code.filter(|line| !line.trim_start().starts_with("//"));
            files.push((name, Vec::from_iter(code).join("\n")));
        }
    }
    let mut items = find(&files);
    items.extend(Usage::settings().map(|name| (name, Status::Counted)));
    Ok(items)
}

/// `files` contains the path and the code of each file.
pub(super) fn find(files: &[(String, String)]) -> Items {
    let layer = |path: &str| CRATES.iter().position(|it| path.starts_with(it.0)).unwrap_or(0);
    let library = files.iter().filter(|it| layer(&it.0) < 3);
    let all =
        Vec::from_iter(library.flat_map(|(path, code)| declared(layer(path), (path, code), files)));
    let mut arguments = BTreeSet::new();
    for _ in 0..5 {
        let passed = all.iter().filter(|it| !it.is_member || arguments.contains(&*it.owner));
        let types = Vec::from_iter(passed.flat_map(|it| words(&it.types)));
        arguments
            .extend(types.into_iter().filter(|it| !RESULTS.contains(it) && !it.ends_with("Error")));
    }
    // The simulator runs the upper crates, too, except for their adapters. A deployment has many files.
    let mut users = BTreeMap::<(usize, &str), String>::new();
    for (path, code) in
        files.iter().filter(|it| !it.0.contains("/os/") && !it.0.ends_with("guest.rs"))
    {
        let unit = if path.starts_with("sim/src/deployments") { "" } else { path };
        *users.entry((layer(path), unit)).or_default() += code;
    }
    let users = Vec::from_iter(
        users.iter().map(|(key, code)| (key.0, code, BTreeSet::from_iter(words(code)))),
    );
    let is_listed =
        |it: &&Item| !it.is_member || arguments.contains(&*it.owner) && !is_setting(&it.owner);
    let judge = |item: &Item| {
        let Item { layer, owner, name, .. } = item;
        let last = name.rsplit('.').next().unwrap_or(name);
        let other_name = if owner == "AppNode" { "Handle" } else { owner.trim_end_matches("View") };
        let is_unique = all.iter().filter(|it| it.name == *name).count() == 1;
        let is_used = users.iter().filter(|it| it.0 > *layer && it.2.contains(last)).any(
            |(_, code, words)| {
                let has_owner = words.contains(&**owner) || words.contains(other_name);
                let starts: &[&str] =
                    if owner == CRATES[*layer].1 { &[":", "= "] } else { &[":", ".", "fn "] };
                let is_call = || {
                    ["(", "::<"].iter().any(|end| {
                        starts.iter().any(|it| code.contains(&format!("{it}{name}{end}")))
                    })
                };
                let is_function = !item.is_member && name.starts_with(char::is_lowercase);
                code.contains(&format!("{owner}::{name}"))
                    || (is_unique || has_owner) && (!is_function || is_call())
            },
        );
        let path = if *layer == 0 || owner == CRATES[*layer].1 {
            String::new()
        } else {
            format!("{}::", CRATES[*layer].1)
        };
        let status =
            if is_used && item.status != Status::Counted { Status::Used } else { item.status };
        (format!("{path}{owner}::{name}"), status)
    };
    all.iter().filter(is_listed).map(judge).collect()
}

fn is_setting(owner: &str) -> bool {
    owner == "Config" || owner.ends_with("Limits")
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"_$".contains(c)).filter(|it| !it.is_empty())
}

/// Returns the public items of a file.
fn declared(layer: usize, (path, code): (&str, &str), files: &[(String, String)]) -> Vec<Item> {
    let word = |text| words(text).next().unwrap_or_default();
    let (mut found, mut block, mut variant, mut rest) = (Vec::new(), ("", ""), "", code);
    while let Some((line, next)) = rest.split_once('\n') {
        let (text, declaration) = (line.trim_start(), std::mem::replace(&mut rest, next));
        let is_top = line == text;
        let mut add = |owner: &str, name: &str, status, types: &str, is_member| {
            let owner = if is_top { CRATES[layer].1 } else { owner };
            for (owner, name) in expand(owner, name, (path, code), files) {
                found.push(Item { layer, owner, name, status, types: types.to_owned(), is_member });
            }
        };
        if let ["pub", kind @ ("struct" | "enum" | "trait"), name] =
            Vec::from_iter(words(text).take(3))[..]
        {
            block = (kind, name);
            if text.ends_with(&format!("{name};")) {
                add(name, name, Status::Unused, "", false);
            }
        } else if let Some(header) =
            text.strip_prefix("impl").filter(|it| it.starts_with([' ', '<']))
            && (is_top || text.ends_with('{') || next.trim_start().starts_with("where"))
        {
            block = ("impl", word(without_generics(header)));
        } else if line == "}"
            || is_top && line.ends_with('{') && !line.contains("fn ") && line != "{"
        {
            block = ("", "");
        } else if let Some((before, name)) = text.split_once("fn ")
            && (["pub ", "pub const ", "pub async "].contains(&before)
                || block.0 == "trait" && before.is_empty())
        {
            let (status, parameters) = function(declaration, word(name), path);
            add(block.1, word(name), status, parameters, false);
        } else if let Some(name) = text.strip_prefix("pub const ") {
            add(block.1, word(name), Status::Plain, "", false);
        } else if let (Some(field), "struct") = (text.strip_prefix("pub "), block.0) {
            add(block.1, word(field), Status::Unused, field, true);
        } else if block.0 == "enum" && text.starts_with(char::is_alphabetic) {
            let is_variant = text.starts_with(char::is_uppercase);
            if is_variant {
                variant = word(text);
                add(block.1, variant, Status::Unused, &text[variant.len()..], true);
            }
            let (types, fields) = (text.trim_start_matches(variant), text.rsplit(": ").skip(1));
            for field in fields.filter_map(|it| words(it).last()) {
                add(block.1, &format!("{variant}.{field}"), Status::Unused, types, true);
            }
        }
    }
    found
}

fn without_generics(header: &str) -> &str {
    let mut depth = 0;
    header.trim_start_matches(|c| {
        depth += i32::from(c == '<') - i32::from(c == '>');
        depth > 0 || c == '>'
    })
}

/// Classifies the function with which `code` begins. Also returns its parameters.
fn function<'a>(code: &'a str, name: &str, path: &str) -> (Status, &'a str) {
    let (signature, body) = code.split_once(['{', ';']).unwrap_or((code, ""));
    let (head, result) = signature.rsplit_once("->").unwrap_or((signature, ""));
    let parameters = head.split_once('(').map_or("", |it| it.1.trim());
    let is_call = words(result)
        .any(|it| ["Call", "Condition", "Field", "MapPrefix", "MapRange"].contains(&it));
    let is_option = head.contains("self") && result.contains("Self") || head.contains("&mut self");
    let is_short = body.lines().nth(2).is_some_and(|it| it.trim() == "}");
    let only_reads =
        ["&self)", "self)"].contains(&parameters) && !result.is_empty() && !head.contains("async");
    let converts =
        ["new", "from", "to", "into", "as"].contains(&name.split('_').next().unwrap_or(name));
    if is_call && path.starts_with("src") || is_option && path.starts_with("src/collections") {
        (Status::Counted, parameters)
    } else {
        (
            if is_short && (only_reads || converts) { Status::Plain } else { Status::Unused },
            parameters,
        )
    }
}

/// Replaces the variables of a macro by the names of the types or the methods with which it is invoked.
fn expand(
    owner: &str,
    name: &str,
    (path, code): (&str, &str),
    files: &[(String, String)],
) -> Vec<(String, String)> {
    if !owner.starts_with('$') && !name.starts_with('$') {
        return vec![(owner.to_owned(), name.to_owned())];
    }
    let macros = code.split("macro_rules! ").skip(1).filter_map(|it| words(it).next());
    let calls = macros.flat_map(|it| files.iter().map(move |file| (format!("\n{it}!"), &file.1)));
    let calls = Vec::from_iter(calls.flat_map(|(start, code)| {
        code.split(&start).skip(1).filter_map(|it| it.split("\n\n").next()).collect::<Vec<_>>()
    }));
    let names = |variable: &str, end: &str| -> Vec<String> {
        let found = calls.iter().flat_map(|call| {
            call.match_indices(end).filter_map(|(at, _)| words(&call[..at]).last())
        });
        if variable.starts_with('$') {
            found.map(str::to_owned).collect()
        } else {
            vec![variable.to_owned()]
        }
    };
    let mut owners = names(owner, "<");
    if owners.is_empty() {
        owners.extend(Path::new(path).file_stem().map(|it| it.display().to_string()));
    }
    let methods = names(name, "(first");
    owners.iter().flat_map(|owner| methods.iter().map(|it| (owner.clone(), it.clone()))).collect()
}
