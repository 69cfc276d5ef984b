//! The tokens of clients, from a file, standard input or the environment. Errors never quote them.

use std::collections::BTreeSet;
use std::env;
use std::ffi::OsString;
use std::io::stdin;
use std::path::{Path, PathBuf};

use hamok_tokio::ClientPort;
use ring::digest::{Context, SHA256};
use subtle::ConstantTimeEq;

use crate::arguments::is_stream;
use crate::exit::{Code, Failure, Result};
use crate::files::{Files, MAX_FILE_BYTES};
use crate::limited;

/// At least one token.
pub(crate) struct Tokens(Vec<String>);

pub(crate) const DEFAULT_FILE: &str = "hamok.tokens";
const VARIABLE: &str = "HAMOK_TOKEN";

/// Any web page can connect to loopback and guess, so even there a token must be long.
const LENGTHS: std::ops::RangeInclusive<usize> = ClientPort::MIN_TOKEN_CHARS..=8192;

impl Tokens {
    /// Reads this file, or else the variable, or else the default file.
    pub(crate) fn load(files: &mut Files, file: Option<&Path>) -> Result<Self> {
        if file.is_some_and(is_stream) {
            let bytes = limited::read_all(stdin().lock(), MAX_FILE_BYTES).map_err(Failure::from);
            let tokens = bytes.and_then(|bytes| Self::parse(&bytes));
            return tokens.map_err(|failure| failure.at("standard input"));
        }
        if file.is_none()
            && let Some(text) = variable()
        {
            let tokens = Self::parse(text.as_encoded_bytes());
            return tokens.map_err(|failure| Code::Usage.with(failure.text).at(VARIABLE));
        }

        let path = file.unwrap_or(DEFAULT_FILE.as_ref());
        // A path is only shown once it names a file, since a token may have been pasted in its place.
        let bytes = files.read(path).map_err(|error| {
            Code::Failed.with(match file {
                Some(_) => format!(
                    "cannot read the file of --token-file or HAMOK_TOKEN_FILE: {error}; pass the path of \
                     a file, not a token"
                ),
                None => format!(
                    "cannot read {DEFAULT_FILE}: {error}; run this in the folder in which `hamok serve` \
                     has created that file, or pass --token-file, or set {VARIABLE}"
                ),
            })
        })?;
        Self::parse(&bytes).map_err(|failure| failure.at(&path.display().to_string()))
    }

    pub(crate) fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|token| self.contains(token))
    }

    pub(crate) fn contains(&self, token: &str) -> bool {
        self.0.iter().any(|known| known.as_bytes().ct_eq(token.as_bytes()).into())
    }

    /// Returns the same number for the same tokens, in any order. Servers of all versions compare it.
    pub(crate) fn digest(&self) -> u32 {
        let mut hash = Context::new(&SHA256);
        for token in BTreeSet::from_iter(&self.0) {
            hash.update(token.as_bytes());
            hash.update(b"\n");
        }
        u32::from_be_bytes(*hash.finish().as_ref().first_chunk().expect("it has 32 bytes"))
    }

    fn parse(bytes: &[u8]) -> Result<Self> {
        let text = crate::text::decode(bytes)?;

        let mut tokens = Vec::new();
        for (number, line) in (1..).zip(text.lines()) {
            // Each of several joined files may begin with a byte order mark.
            let line = line.trim_start_matches('\u{feff}').trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if !LENGTHS.contains(&line.len()) || !line.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(Code::BadFile.with(format!(
                    "line {number} is not a token of 16 to 8,192 ASCII characters without spaces; \
                     `openssl rand -hex 32` makes one"
                )));
            }
            tokens.push(line.into());
        }

        if tokens.is_empty() {
            return Err(Code::BadFile.with("it has no token"));
        }
        Ok(Self(tokens))
    }
}

/// Returns a function for the token of a client. It reads the file again, so that a long command survives a rotation.
pub(crate) fn first_token(file: Option<PathBuf>) -> Result<impl Fn() -> String> {
    let mut files = Files::default();
    let Tokens(at_start) = Tokens::load(&mut files, file.as_deref())?;

    Ok(move || {
        if files.can_change()
            && let Ok(Tokens(present)) = Tokens::load(&mut files.read_again(), file.as_deref())
        {
            return present[0].clone();
        }
        at_start[0].clone()
    })
}

/// Returns the tokens in the environment. An empty variable counts as unset.
pub(crate) fn variable() -> Option<OsString> {
    env::var_os(VARIABLE).filter(|text| !text.is_empty())
}
