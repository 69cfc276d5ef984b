//! Replaces `format_5.rs` in the server of release 0.1.2.

use crate::contents::Result;

pub(crate) async fn run(command: &str, _: &[String]) -> Result {
    Err(format!("release 0.1.2 has no command `{command}` with these arguments").into())
}
