//! Admits a new connection: lets the program check its token, and gives it the rights that the program returns.
//!
//! A further token extends the rights of an open connection if it has the same user and the same rights. Other rights
//! need a new connection, which checks the follows and the lease again.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::access::Access;
use super::connection::{Admission, Connection, Stage, Turn};
use super::io::ReadLimit;
use super::tokens::{CHECK_TIME, Check, Token};
use super::users::DEBT_TO_RESUME;
use super::{Gateway, GatewayOutput};
use crate::clients::ids::ConnectionId;
use crate::clients::rights::{Rights, Trust};
use crate::interface::{Denial, MAX_TOKEN_BYTES};
use crate::protocol::{FIRST_VERSION, Goodbye, VERSION};

impl Gateway {
    pub(super) fn on_opened(&mut self, number: u64) {
        self.on_closed(number);
        let id = self.last_id.next();
        self.last_id = id;
        self.ids.insert(number, id);

        let connection = Connection { number, heard_at: self.now, ..Connection::default() };
        self.connections.insert(id, Box::new(connection));
        self.anonymous.insert((self.now, id));

        // If new connections had to wait instead, a few idle sockets would keep everybody out.
        let is_full = self.connections.len() > self.settings.max_clients
            || self.anonymous.len() > MAX_ANONYMOUS;
        if is_full && let Some(&(_, oldest)) = self.anonymous.first() {
            self.close(oldest, Goodbye::Overloaded);
        }
    }

    pub(super) fn on_hello(
        &mut self,
        id: ConnectionId,
        versions: &[u64],
        token: String,
    ) -> Result<(), Goodbye> {
        if !versions.contains(&FIRST_VERSION) {
            return Err(Goodbye::Incompatible);
        }

        let is_extended = versions.contains(&VERSION);
        let limit = if is_extended { MAX_TOKEN_BYTES } else { FIRST_TOKEN_BYTES };
        if token.len() > limit {
            self.notice(
                id,
                None,
                format_args!("a token is refused: it has more than {limit} bytes"),
            );
            return Err(if is_extended { Goodbye::TokenTooLong } else { Goodbye::Malformed });
        }

        let connection = self.connections.get_mut(&id).expect("it has sent the token");
        connection.stage = Stage::Greeted;
        connection.link.sender.uses_pieces = is_extended;
        self.tokens.waiting.push_back(Token { connection: id, text: token });
        Ok(())
    }

    /// Handles a further token. If it is dropped, the client tries again, or reconnects when its rights expire.
    pub(super) fn on_renew(&mut self, id: ConnectionId, token: String) -> Result<(), Goodbye> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(Goodbye::TokenTooLong);
        }
        let connection = self.connections.get_mut(&id).expect("it has sent the token");
        if connection.renews_token {
            return Ok(());
        }

        if let Some(rights) = connection.access.limited() {
            let user = self.users.get(&rights.user);
            let paid = user.check_debt(self.now, DEBT_TO_RESUME).and_then(|()| user.open(self.now));
            if let Err(denial) = paid {
                self.status.denied += 1;
                self.notice(id, None, format_args!("the renewal of a token is denied: {denial}"));
                return Ok(());
            }
        }

        connection.renews_token = true;
        self.tokens.waiting.push_back(Token { connection: id, text: token });
        Ok(())
    }

    /// Passes waiting tokens to the program.
    pub(super) fn check_tokens(&mut self) {
        while self.tokens.in_progress.len() < MAX_CHECKS
            && let Some(Token { connection: id, text }) = self.tokens.waiting.pop_front()
        {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            let number = connection.number;

            if self.tokens.in_progress.contains_key(&number) {
                // The two results could not be distinguished, so it might get the rights of the former connection.
                self.close(id, Goodbye::Unavailable);
            } else {
                connection.stage = connection.stage.max(Stage::Authenticating);
                let check = Check { connection: id, begun_at: self.now, is_cancelled: false };
                self.tokens.in_progress.insert(number, check);
                self.outputs.push(GatewayOutput::Authenticate(number, text));
            }
        }
    }

    pub(super) fn cancel_late_checks(&mut self) {
        let mut late = Vec::new();
        for (&number, check) in self.tokens.in_progress.iter_mut() {
            if !check.is_cancelled && check.begun_at + CHECK_TIME < self.now {
                check.is_cancelled = true;
                late.push(check.connection);
                self.outputs.push(GatewayOutput::CancelCheck(number));
            }
        }

        for id in late {
            self.notice(
                id,
                None,
                format_args!("the check of a token has taken over {CHECK_TIME:?}"),
            );
            self.on_check_failed(id, Goodbye::Unavailable);
        }
    }

    pub(super) fn on_checked(&mut self, number: u64, result: Result<Rights, Goodbye>) {
        // The adapter may return a result that was not asked for.
        let check = self.tokens.in_progress.remove(&number);
        let asked = check.as_ref().map(|check| check.connection);
        let Some(id) = asked.or_else(|| self.ids.get(&number).copied()) else { return };
        let Some(connection) = self.connections.get_mut(&id) else { return };

        let is_first = matches!(connection.stage, Stage::Greeted | Stage::Authenticating);
        let is_renewal = connection.renews_token && check.is_some();
        if !is_first && !is_renewal {
            return;
        }
        connection.renews_token = false;
        match check {
            Some(check) if check.is_cancelled => return,
            Some(_) => {}
            None => self.tokens.waiting.retain(|token| token.connection != id),
        }

        let accepted = match result {
            Ok(rights) if is_first => self.admit(id, rights),
            Ok(rights) => self.renew(id, rights),
            Err(reason) => {
                if reason == Goodbye::Unauthorized {
                    self.status.unauthorized += 1;
                    self.notice(id, None, format_args!("a token is refused"));
                } else {
                    self.notice(id, None, format_args!("the check of a token is unavailable"));
                }
                return self.on_check_failed(id, reason);
            }
        };
        if let Err(reason) = accepted {
            self.close(id, reason);
        }
    }

    /// After a failed renewal, the old rights hold until they expire.
    fn on_check_failed(&mut self, id: ConnectionId, reason: Goodbye) {
        if self.connections.get(&id).is_some_and(|connection| connection.stage < Stage::Admitted) {
            self.close(id, reason);
        }
    }

    /// Closes the connections of a user, and refuses those whose tokens are being checked.
    pub(super) fn disconnect_user(&mut self, user: String) {
        self.close_where(Goodbye::Expired, &|connection| connection.belongs_to(&user));
        self.tokens.revoke(user, self.now);
    }

    fn renew(&mut self, id: ConnectionId, rights: Rights) -> Result<(), Goodbye> {
        let connection = self.connections.get_mut(&id).expect("its token was checked");
        let admission = connection.admission.as_mut().expect("an admitted connection renews");
        if admission.expires_at <= self.now || admission.user != rights.user {
            return Err(Goodbye::Expired);
        }

        let expires_at = self.now.saturating_add(rights.validity);
        match (&mut connection.access, rights.trust) {
            (Access::Trusted, Trust::Trusted) => {}
            (Access::Limited(old), Trust::Limited(limits)) => {
                let new = rights.into_limited(limits);
                if !new.permits_the_same(old) {
                    return Err(Goodbye::Expired);
                }
                // The functions that check keys and values cannot be compared.
                *old = Arc::new(new);
            }
            _ => return Err(Goodbye::Expired),
        }

        admission.expires_at = expires_at;
        connection.link.overtake(&admission.message(self.now, self.tick));
        self.due.push_back(id);
        Ok(())
    }

    fn admit(&mut self, id: ConnectionId, rights: Rights) -> Result<(), Goodbye> {
        let connection = self.connections.get_mut(&id).expect("its token was checked");
        // The check may have begun before the program has revoked the token.
        if self.tokens.was_revoked_since(&rights.user, connection.heard_at) {
            return Err(Goodbye::Expired);
        }

        let limit = ReadLimit::of(&rights);
        connection.admission = Some(Admission {
            user: rights.user.clone(),
            expires_at: self.now.saturating_add(rights.validity),
        });
        connection.access = match rights.trust {
            Trust::Limited(limits) => {
                let reserved = self.settings.max_clients / TRUSTED_PART;
                if self.users.connections() >= self.settings.max_clients - reserved {
                    return Err(Goodbye::Denied(Denial::TooMany));
                }
                self.users.admit(self.now, &rights.user, limits).map_err(Goodbye::Denied)?;
                Access::Limited(Arc::new(rights.into_limited(limits)))
            }
            Trust::Trusted => Access::Trusted,
        };
        connection.stage = Stage::Admitted;

        let was_anonymous = self.anonymous.remove(&(connection.heard_at, id));
        debug_assert!(was_anonymous, "a connection is listed as anonymous until it is admitted");

        self.outputs.push(GatewayOutput::Limit(connection.number, limit));
        self.wake(id, Turn::AtOnce);
        Ok(())
    }
}

/// Version 1 of the protocol limits the frame with the token to 4 KiB.
const FIRST_TOKEN_BYTES: usize = 4084;

const MAX_ANONYMOUS: usize = 4096;

/// The most tokens that the program checks at a time.
const MAX_CHECKS: usize = 64;

/// One of this many connections is reserved for trusted clients.
const TRUSTED_PART: usize = 8;
