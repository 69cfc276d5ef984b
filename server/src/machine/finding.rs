//! A problem in the form that servers and operators exchange.

use hamok::operating::{Problem, ProblemKind, Severity};
use serde::{Deserialize, Serialize};

/// A problem of one server or of its group.
// Its encoding is fixed, since all versions exchange it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The [name](ProblemKind::name) of its kind. A server of a later version may have further kinds.
    pub kind: String,
    /// The [severity](ProblemKind::severity) of its kind.
    pub severity: Severity,
    /// The address of the server that reports it about itself. `None` for a problem of the group.
    pub server: Option<String>,
    /// What is wrong, and what to do.
    pub text: String,
}

/// Texts contain addresses and names of any length.
const MAX_TEXT_CHARS: usize = 1000;

impl Finding {
    /// Describes a problem of the server at this address, or else of the group.
    #[must_use]
    pub fn new(problem: &Problem, server: Option<&str>) -> Self {
        Self {
            kind: problem.kind().name().to_owned(),
            severity: problem.kind().severity(),
            server: server.map(str::to_owned),
            text: problem.to_string().chars().take(MAX_TEXT_CHARS).collect(),
        }
    }

    /// Returns whether it has this kind.
    #[must_use]
    pub fn is(&self, kind: ProblemKind) -> bool {
        self.kind == kind.name()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_cut_after_the_limit_of_characters() {
        let most = MAX_TEXT_CHARS;
        for (chars, kept) in [(most - 1, most - 1), (most, most), (most + 1, most)] {
            let problem = Problem::new(ProblemKind::NoLeader, "é".repeat(chars));
            assert_eq!(Finding::new(&problem, None).text, "é".repeat(kept));
        }
    }
}
