//! Two versions of a struct. The new one has lost a field and gained another in its place, and has a further variant.

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) trait Profile: Serialize + DeserializeOwned + Debug + Send + 'static {
    /// The name of the field that only this version has.
    const OWN_FIELD: &str;

    /// Returns a value that only the new version can read, if this one is new and `is_special`.
    fn new(own_field: String, is_special: bool) -> Self;

    fn own_field(&self) -> &str;
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OldProfile {
    #[serde(default)]
    phone: String,
    call: OldCall,
}

#[derive(Debug, Serialize, Deserialize)]
enum OldCall {
    Voice,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct NewProfile {
    #[serde(default)]
    avatar: String,
    call: NewCall,
}

#[derive(Debug, Serialize, Deserialize)]
enum NewCall {
    Voice,
    Video,
}

impl Profile for OldProfile {
    const OWN_FIELD: &str = "phone";

    fn new(phone: String, _: bool) -> Self {
        Self { phone, call: OldCall::Voice }
    }

    fn own_field(&self) -> &str {
        &self.phone
    }
}

impl Profile for NewProfile {
    const OWN_FIELD: &str = "avatar";

    fn new(avatar: String, is_special: bool) -> Self {
        Self { avatar, call: if is_special { NewCall::Video } else { NewCall::Voice } }
    }

    fn own_field(&self) -> &str {
        &self.avatar
    }
}
