//! How values are shown in reports.

/// Shows a value, truncated if it is long.
pub(super) fn text(value: impl AsRef<str>) -> String {
    let value = value.as_ref();
    match value.char_indices().nth(LONG) {
        Some((cut, _)) => format!("{:?}… ({} bytes)", &value[..cut], value.len()),
        None => format!("{value:?}"),
    }
}

/// Shows values as a list.
pub(super) fn list(values: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    format!("[{}]", Vec::from_iter(values.into_iter().map(text)).join(", "))
}

/// Shows entries as a map literal.
pub(super) fn table<T: AsRef<str>>(entries: &[(T, T)]) -> String {
    let entry = |(key, value): &(T, T)| format!("{:?}: {}", key.as_ref(), text(value));
    format!("{{{}}}", Vec::from_iter(entries.iter().map(entry)).join(", "))
}

/// Longer values are truncated to this many characters.
const LONG: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_values_are_truncated() {
        let shown = text("é".repeat(100));
        assert_eq!(shown, format!("{:?}… (200 bytes)", "é".repeat(32)));
    }
}
