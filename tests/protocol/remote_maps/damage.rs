//! Changes to the external store that bypass the group.

use crate::support::store::Store;

impl Store {
    /// Inserts an entry directly.
    pub(crate) fn put(&mut self, map: &str, key: &str, value: &str) {
        let entry = (key.as_bytes().into(), value.as_bytes().into());
        self.maps.entry(map.to_owned()).or_default().extend([entry]);
    }

    /// Changes the group id in the fence row of a map.
    pub(crate) fn change_group(&mut self, map: &str) {
        let row = self.rows.get_mut(map).expect("the map has a row");
        row.group = hamok::operating::GroupId::new(row.group.get() ^ 1);
    }
}
