//! The format versions with which tests run.

use hamok::Config;
use proptest::prelude::{Just, Strategy, prop_oneof};

/// Draws the latest format version for two of three cases, and an older one otherwise.
pub(crate) fn format_version() -> impl Strategy<Value = u8> {
    prop_oneof![2 => Just(Config::LATEST_VERSION), 1 => 1..Config::LATEST_VERSION]
}
