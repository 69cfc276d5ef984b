//! Members that accept different tokens of clients.

use hamok::internal::SortedMap;
use hamok::operating::ProblemKind;

use super::facts::Case;
use crate::machine::members::MemberReport;

/// Compares the members that report a digest. The text has no digest, since that would help to guess a token.
pub(super) fn case(members: &[MemberReport]) -> Option<Case> {
    let mut by_digest: SortedMap<u32, Vec<&str>> = SortedMap::new();
    for member in members {
        if let (Some(digest), Some(address)) = (member.token_digest, &member.address) {
            by_digest.entry(digest).or_default().push(address);
        }
    }
    if by_digest.len() < 2 {
        return None;
    }

    let mut sets = Vec::new();
    for mut addresses in by_digest.into_values() {
        addresses.sort_unstable();
        sets.push(addresses.join(" and "));
    }
    sets.sort();

    let text = format!(
        "the servers accept different tokens of clients: one set at {}; give all servers the same \
         tokens",
        sets.join(", another at ")
    );
    Some(Case::new(ProblemKind::TokensDiffer, text))
}
