//! Builds a map with one entry per member.

use litemap::LiteMap;

/// Returns a map with these few entries. `collect` would compile a sorting algorithm for each caller, which takes
/// 4 KB of the WebAssembly engine each time.
pub(crate) fn small_map<K: Ord, V>(entries: impl IntoIterator<Item = (K, V)>) -> LiteMap<K, V> {
    let entries = entries.into_iter();
    let mut map = LiteMap::with_capacity(entries.size_hint().0);
    for (key, value) in entries {
        map.insert(key, value);
    }
    map
}
