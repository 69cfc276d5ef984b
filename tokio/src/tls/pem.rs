//! Reads certificates and keys from PEM texts (RFC 7468). `js/src/node/pem.ts` applies the same rules in Node.js.
//!
//! A parser of PEM skips what it does not recognize, and its errors quote the text. Here, a text is used
//! whole or refused. A reason contains no part of it, since any text may contain a key.

use std::borrow::Cow;
use std::ops::Range;

use encoding_rs::UTF_8;
use pem::Pem;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::certificate::Fields;

struct Block {
    /// The number of its first line.
    line: usize,
    pem: Pem,
}

/// Returns all certificates of a text. There is at least one. The text may also contain a key.
pub(crate) fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let mut certificates = Vec::new();
    for block in blocks(text)? {
        let fault = match block.pem.tag() {
            "CERTIFICATE" | "X509 CERTIFICATE" => {
                let certificate = CertificateDer::from(block.pem.into_contents());
                Fields::of(&certificate).ok_or_else(|| damaged(block.line))?;
                certificates.push(certificate);
                continue;
            }
            label if label.ends_with("PRIVATE KEY") || label.ends_with("PARAMETERS") => continue,
            "TRUSTED CERTIFICATE" => "has trust settings; remove them with `openssl x509 -in FILE`",
            "PKCS7" => "is a PKCS #7 bundle; convert it with `openssl pkcs7 -print_certs -in FILE`",
            "X509 CRL" => "is a revocation list, which hamok does not check; remove it",
            label if label.ends_with("REQUEST") => {
                "is a request for a certificate; use the certificate that the authority has signed"
            }
            _ => "is not a certificate; remove it, or use another file",
        };
        return Err(format!("the block in line {} {fault}", block.line));
    }
    if certificates.is_empty() { Err(SWAPPED.to_owned()) } else { Ok(certificates) }
}

/// Returns the only private key of a text. The text may also contain certificates.
pub(crate) fn key(text: &[u8]) -> Result<PrivateKeyDer<'static>, String> {
    let mut found = None;
    for block in blocks(text)? {
        let contents = block.pem.contents().to_vec();
        let key = match block.pem.tag() {
            "PRIVATE KEY" => PrivateKeyDer::Pkcs8(contents.into()),
            "EC PRIVATE KEY" => PrivateKeyDer::Sec1(contents.into()),
            "RSA PRIVATE KEY" => PrivateKeyDer::Pkcs1(contents.into()),
            "ENCRYPTED PRIVATE KEY" => return Err(ENCRYPTED.to_owned()),
            label if label.ends_with("PRIVATE KEY") => return Err(UNUSABLE_KEY.to_owned()),
            _ => continue,
        };
        if found.as_ref().is_some_and(|first| *first != key) {
            let advice = "keep only the key of the certificate";
            return Err(format!("a second key begins in line {}; {advice}", block.line));
        }
        found = Some(key);
    }
    found.ok_or_else(|| SWAPPED.to_owned())
}

/// Returns at least one block.
fn blocks(bytes: &[u8]) -> Result<Vec<Block>, String> {
    let text = decode(bytes)?;
    if let Some((_, reason)) = MISTAKES.iter().find(|(sign, _)| text.contains(sign)) {
        return Err((*reason).to_owned());
    }

    // The parser would take the lines before an empty one for headers.
    let one_line = text.replace('\n', " ");
    let mut blocks = Vec::new();
    let mut end = 0;
    for (start, _) in text.match_indices(BEGIN) {
        let line = line_at(&text, start);
        if start < end {
            return Err(damaged(line));
        }
        require_comment(&text, end..start)?;
        require_start_of_line(&text[..start], line)?;

        let pem = pem::parse(&one_line[start..]).map_err(|_| damaged(line))?;
        blocks.push(Block { line, pem });
        end = start + text[start..].find(END).ok_or_else(|| damaged(line))? + END.len();
    }
    require_comment(&text, end..text.len())?;

    if !blocks.is_empty() {
        Ok(blocks)
    } else if text.trim().is_empty() {
        Err(EMPTY.to_owned())
    } else if text.trim_start().starts_with("LS0tLS1") {
        Err(BASE64.to_owned())
    } else {
        Err(NO_PEM.to_owned())
    }
}

/// Malformed characters are replaced, so a comment may have another encoding.
fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, String> {
    let (text, encoding, _) = UTF_8.decode(bytes);
    let is_binary = |it: char| it.is_ascii_control() && !it.is_whitespace() && !MARKS.contains(&it);
    if let Some(at) = text.find(is_binary) {
        return Err(format!("line {} has a control character; {BINARY}", line_at(&text, at)));
    }

    // If a file in UTF-8 is appended to one in UTF-16, its certificates would look like a Chinese comment.
    if encoding != UTF_8
        && let Some(at) = text.find(|it: char| !it.is_ascii() && !MARKS.contains(&it))
    {
        return Err(format!("it is UTF-16, and line {} {NOT_ASCII}", line_at(&text, at)));
    }
    Ok(text)
}

/// Refuses the text between two blocks if it contains a part of a further one.
fn require_comment(text: &str, range: Range<usize>) -> Result<(), String> {
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    let is_der =
        |word: &str| word.starts_with("MI") && word.len() >= 64 && word.bytes().all(is_base64);
    let is_part = |line: &str| {
        ["-----BEGIN", "-----END", "BEGIN CERTIFICATE"].iter().any(|it| line.contains(it))
            || line.split_whitespace().any(is_der)
    };

    match text[range.clone()].lines().position(is_part) {
        Some(position) => Err(damaged(line_at(text, range.start) + position)),
        None => Ok(()),
    }
}

/// A `#` before a BEGIN hides the block from OpenSSL, so its authority must not be trusted here.
fn require_start_of_line(before: &str, line: usize) -> Result<(), String> {
    let prefix = before.rsplit(['\n', '\r']).next().unwrap_or_default().replace(MARKS, "");
    // `cat` continues the line of an END if the first file lacks its last line end.
    if prefix.trim().is_empty() || (prefix.contains(END) && prefix.trim_end().ends_with('-')) {
        return Ok(());
    }
    Err(format!("the BEGIN in line {line} follows other text; remove that text"))
}

fn line_at(text: &str, offset: usize) -> usize {
    text[..offset].matches('\n').count() + 1
}

fn damaged(line: usize) -> String {
    format!(
        "the block in line {line} is truncated or damaged; copy it again, with its BEGIN and END lines"
    )
}

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
/// What joined files contain between their blocks: a byte order mark, and the end of a file from `copy`.
const MARKS: [char; 2] = ['\u{feff}', '\x1a'];
/// What a text contains after a common mistake, and the reason for its refusal.
const MISTAKES: [(&str, &str); 2] =
    [("\\n-----END ", ESCAPED), ("Proc-Type: 4,ENCRYPTED", ENCRYPTED)];
const ESCAPED: &str = "its line ends were replaced by `\\n`; restore them";
const ENCRYPTED: &str = "the key is encrypted; decrypt it with `openssl pkey -in FILE -out NEW`";
const NOT_ASCII: &str = "is not ASCII; save it in UTF-8, before you join it with other files";
const BINARY: &str = "remove it, save the file in UTF-8, or convert DER or PKCS #12 with \
    `openssl x509 -inform der`, `openssl pkey -inform der` or `openssl pkcs12 -nodes`";
const EMPTY: &str = "it is empty; check the step that writes it";
const BASE64: &str = "the whole PEM text is encoded in base64; decode it with `base64 -d`";
const NO_PEM: &str = "it has no BEGIN line; it must be the contents of a PEM file";
const SWAPPED: &str =
    "the PEM text is of another kind; check that certificate and key are not swapped";
pub(crate) const UNUSABLE_KEY: &str = "it is damaged or of an unsupported type; use ECDSA with P-256 or P-384, \
    Ed25519, or RSA with 2048 to 4096 bits, as `openssl genpkey` writes them";
