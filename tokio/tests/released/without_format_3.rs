//! Replaces `format_3.rs` in the server of release 0.1.0, which has neither that format nor backups.

use std::path::Path;

use hamok_tokio::Node;

use crate::contents::Result;

pub(crate) async fn fill(_: &Node, _: &str) -> Result<String> {
    Ok(String::new())
}

pub(crate) async fn back_up(_: &Node, _: &Path) -> Result {
    Ok(())
}
