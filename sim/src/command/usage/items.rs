//! Finds the calls of `hamok` in its source code, as rustfmt lays it out.
//!
//! The lint `unreachable_pub` ensures that each `pub` function is public.

use std::fs;
use std::path::Path;

use hamok::internal::SortedSet;
use hamok_sim::searches::Usage;

use crate::command::output::Error;

/// The names of calls, options of calls and settings, such as `Map::set`.
pub(super) type Items = SortedSet<String>;

pub(super) fn read(root: &Path) -> Result<Items, Error> {
    let mut files = Vec::new();
    let mut paths = vec!["src".to_owned()];
    while let Some(name) = paths.pop() {
        let path = root.join(&name);
        if let Ok(entries) = fs::read_dir(&path) {
            for entry in entries.flatten() {
                paths.push(format!("{name}/{}", entry.file_name().display()));
            }
        } else if name.ends_with(".rs") && !name.contains("/test") {
            let text = fs::read_to_string(&path).map_err(|error| Error::file(&path, &error))?;
            let code = text.split("#[cfg(test)]\nmod tests {").take(1).flat_map(str::lines);
            let code = code.filter(|line| !line.trim_start().starts_with("//"));
            files.push((name, Vec::from_iter(code).join("\n")));
        }
    }

    let mut items = find(&files);
    items.extend(Usage::settings());
    Ok(items)
}

/// `files` contains the path and the code of each file.
pub(super) fn find(files: &[(String, String)]) -> Items {
    let mut items = Items::new();
    for (path, code) in files {
        for (owner, name) in declared(path, code) {
            for (owner, name) in expand(owner, name, (path, code), files) {
                items.insert(format!("{owner}::{name}"));
            }
        }
    }
    items
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"_$".contains(c)).filter(|word| !word.is_empty())
}

/// Returns the type and the name of each call in a file.
fn declared<'a>(path: &str, code: &'a str) -> Vec<(&'a str, &'a str)> {
    let first_word = |text| words(text).next().unwrap_or_default();
    let mut found = Vec::new();
    let mut owner = "";
    let mut is_in_trait = false;

    let mut rest = code;
    while let Some((line, next)) = rest.split_once('\n') {
        let declaration = std::mem::replace(&mut rest, next);
        let text = line.trim_start();
        let is_top = line == text;

        if let Some(name) = text.strip_prefix("pub trait ") {
            owner = first_word(name);
            is_in_trait = true;
        } else if let Some(header) = text.strip_prefix("impl")
            && header.starts_with([' ', '<'])
            && (is_top || text.ends_with('{') || next.trim_start().starts_with("where"))
        {
            owner = first_word(without_generics(header));
            is_in_trait = false;
        } else if line == "}" {
            is_in_trait = false;
        } else if let Some((before, name)) = text.split_once("fn ")
            && (["pub ", "pub const "].contains(&before) || is_in_trait && before.is_empty())
            && is_counted(declaration, path)
        {
            found.push((if is_top { "hamok" } else { owner }, first_word(name)));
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

/// Returns whether the function with which `code` begins makes a call, or sets an option of a handle.
fn is_counted(code: &str, path: &str) -> bool {
    let signature = code.split(['{', ';']).next().unwrap_or(code);
    let (head, result) = signature.rsplit_once("->").unwrap_or((signature, ""));

    let is_call = words(result)
        .any(|word| ["Call", "Condition", "Field", "MapPrefix", "MapRange"].contains(&word));
    let is_option = head.contains("self") && result.contains("Self") || head.contains("&mut self");
    is_call || is_option && path.starts_with("src/collections")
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
