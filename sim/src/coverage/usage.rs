//! Which calls, options and settings of the library the runs have used.

use std::collections::BTreeMap;

use hamok::embedding::{Bootstrap, Incarnation};
use hamok::{Config, NodeId};

use super::mark::Reached;

/// How often each item of the library was used, such as `Map::set` or `Config::min_voters`.
///
/// A call counts when a checker has judged its result. A setting counts when it differs from its default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage(BTreeMap<(String, &'static str), Reached>);

/// The name of a type, and that of a method.
pub(crate) type Use = (&'static str, &'static str);

/// Calls a function or a method of the library, and adds its name to a list of [`Use`].
macro_rules! counted {
    ($uses:expr, $handle:ident . $method:ident ($($argument:expr),*)) => {{
        $uses.push((std::any::type_name_of_val(&$handle), stringify!($method)));
        $handle.$method($($argument),*)
    }};
    ($uses:expr, $function:ident ($($argument:expr),*)) => {{
        $uses.push(("hamok", stringify!($function)));
        $function($($argument),*)
    }};
}
pub(crate) use counted;

impl Usage {
    /// Iterates over the items, with the code of the invariant that has judged them. Settings have no code.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &'static str, Reached)> {
        self.0.iter().map(|((item, code), reached)| (item.as_str(), *code, *reached))
    }

    /// Returns the settings of a node with their values, such as `Config::sessions.window`.
    fn settings_of(config: &Config) -> BTreeMap<String, String> {
        let (mut settings, mut outer, mut name) = (BTreeMap::new(), "", String::new());
        let text = format!("{config:#?}");
        for line in text.lines().filter_map(|line| line.strip_prefix("    ")) {
            match line.split_once(": ") {
                Some((field, value)) if value.ends_with("Limits {") => {
                    outer = field;
                    continue;
                }
                Some((field, _)) if !field.starts_with(' ') => {
                    (outer, name) = ("", format!("Config::{field}"));
                }
                Some((field, _)) if !outer.is_empty() => {
                    name = format!("Config::{outer}.{}", field.trim());
                }
                _ => {}
            }
            settings.entry(name.clone()).or_insert_with(String::new).push_str(line);
        }
        settings
    }

    /// Returns the names of all settings of a node.
    pub fn settings() -> impl Iterator<Item = String> {
        Self::defaults().into_keys()
    }

    fn defaults() -> BTreeMap<String, String> {
        Self::settings_of(&Config::latest(NodeId::new(0), Incarnation::new(0), Bootstrap::Found))
    }

    /// Counts the settings of the nodes of a single run.
    pub(crate) fn count_settings<'a>(&mut self, configs: impl Iterator<Item = &'a Config>) {
        let defaults = Self::defaults();
        for (name, value) in configs.flat_map(Self::settings_of) {
            if defaults[&name] != value {
                self.count(name, "", 1);
            }
        }
    }

    /// Counts calls of a single run.
    pub(crate) fn count_uses(&mut self, uses: &[Use], code: &'static str) {
        for (path, method) in uses {
            let name = path.split('<').next().and_then(|path| path.rsplit(':').next());
            self.count(format!("{}::{method}", name.unwrap_or(path)), code, 1);
        }
    }

    /// Counts an item in a single run.
    pub(crate) fn count(&mut self, item: String, code: &'static str, times: u64) {
        let reached = self.0.entry((item, code)).or_default();
        (reached.seeds, reached.times) = (1, reached.times + times);
    }

    /// Adds the counts of other runs.
    pub(crate) fn add(&mut self, other: Self) {
        for (item, other) in other.0 {
            let reached = self.0.entry(item).or_default();
            reached.seeds += other.seeds;
            reached.times += other.times;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_settings_count() {
        let mut config = Config::latest(NodeId::new(0), Incarnation::new(0), Bootstrap::Found);
        config.sessions.window += 1;
        config.bootstrap = Bootstrap::Join { contacts: Vec::new(), voter: true };
        let mut usage = Usage::default();
        usage.count_settings([config].iter());
        let items: Vec<&str> = usage.iter().map(|(item, ..)| item).collect();
        assert_eq!(items, ["Config::bootstrap", "Config::sessions.window"]);
    }
}
