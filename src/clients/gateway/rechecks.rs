//! Lets the program check the token of an open connection again, so that a revoked user loses its rights.
//!
//! | result | effect |
//! |---|---|
//! | the same user, with all former grants | None. Only a token that the client presents extends or widens rights. |
//! | another user, or a grant is missing | The connection ends, and its client reconnects. |
//! | the token is refused | The rights expire soon. The client has that time to present a new token, since only the old one may have expired. |
//! | the check is unavailable | It is repeated. The rights last for 15 minutes. |

use core::time::Duration;

use super::access::Access;
use super::connection::Stage;
use super::recheck_time::{LONGEST_INTERVAL, Recheck, Step};
use super::tokens::{CHECK_TIME, Check, Purpose};
use super::{Gateway, GatewayOutput};
use crate::clients::ids::ConnectionId;
use crate::clients::rights::{Rights, Trust};
use crate::protocol::Goodbye;

/// A client asks its program for a token 10 s before its rights expire.
const TIME_FOR_NEW_TOKEN: Duration = Duration::from_secs(20);
/// A check may return the remaining time of its token in whole seconds. The client is not told of such a difference.
const ROUNDING: Duration = Duration::from_secs(1);
/// A recheck that has waited for so long is reported.
const LATE: Duration = Duration::from_secs(30);

// A revoked user loses its rights within five minutes, although two sweeps may each come a second late.
const _: () = assert!(
    LONGEST_INTERVAL.as_secs() + CHECK_TIME.as_secs() + TIME_FOR_NEW_TOKEN.as_secs() + 2 <= 300
);

impl Gateway {
    pub(super) fn queue_rechecks(&mut self) {
        self.tokens.rechecks.retain(|(_, id)| self.connections.contains_key(id));
        if let Some(&(since, id)) = self.tokens.rechecks.front()
            && since + LATE <= self.now
        {
            let text = "the check of tokens is too slow for so many clients, so revoked users keep their rights for longer";
            self.notice(id, None, format_args!("{text}"));
        }

        for (&id, connection) in self.connections.iter_mut() {
            if let Some(admission) = &mut connection.admission
                && matches!(admission.recheck.step, Step::Planned(time) if time <= self.now)
            {
                admission.recheck.step = Step::Queued;
                self.tokens.rechecks.push_back((self.now, id));
            }
        }
    }

    /// Does nothing unless the recheck is queued, and the connection has no other check.
    pub(super) fn begin_recheck(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let admission = connection.admission.as_mut().expect("only its token is checked again");
        let number = connection.number;

        if admission.recheck.step == Step::Queued
            && connection.presented.is_none()
            && !self.tokens.in_progress.contains_key(&number)
        {
            admission.recheck.step = Step::Begun;
            self.outputs.push(GatewayOutput::Authenticate(number, admission.token.0.clone()));
            self.tokens.in_progress.insert(number, Check::new(id, Purpose::Recheck, self.now));
        }
    }

    pub(super) fn on_rechecked(&mut self, id: ConnectionId, result: Result<Rights, Goodbye>) {
        let connection = self.connections.get_mut(&id).expect("its token was checked");
        if connection.presented.is_some() {
            self.tokens.waiting.push_back(id);
        }
        // A late result must not bring rights back.
        if connection.has_expired(self.now) {
            return self.close(id, Goodbye::Expired);
        }

        let admission = connection.admission.as_mut().expect("only such tokens are checked again");
        let validity = match result {
            Ok(rights) => {
                let validity = rights.validity;
                if admission.user != rights.user || !is_covered(&connection.access, rights) {
                    return self.close(id, Goodbye::Expired);
                }
                admission.recheck = Recheck::after(self.now, id);
                validity
            }
            Err(Goodbye::Unauthorized) => TIME_FOR_NEW_TOKEN,
            Err(_) => return admission.recheck.postpone(self.now, id),
        };

        let expires_at = self.now.saturating_add(validity);
        if expires_at.saturating_add(ROUNDING) < admission.expires_at {
            admission.expires_at = expires_at;
            if connection.link.is_extended() && connection.stage >= Stage::Welcomed {
                connection.link.overtake(&admission.message(self.now, self.tick));
                self.due.push_back(id);
            }
        }
    }
}

/// Returns whether these rights permit all that a connection may do.
fn is_covered(access: &Access, rights: Rights) -> bool {
    match (access, rights.trust) {
        (Access::Trusted | Access::Limited(_), Trust::Trusted) => true,
        (Access::Limited(old), Trust::Limited(limits)) => rights.into_limited(limits).covers(old),
        (Access::Trusted, Trust::Limited(_)) | (Access::Unauthenticated, _) => false,
    }
}
