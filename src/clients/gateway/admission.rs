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
use super::recheck_time::Recheck;
use super::tokens::{CHECK_TIME, Check, Purpose, Token};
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
        connection.presented = Some(Token(token));
        self.tokens.waiting.push_back(id);
        Ok(())
    }

    /// Handles a further token. If it is dropped, the client tries again, or reconnects when its rights expire.
    pub(super) fn on_renew(&mut self, id: ConnectionId, token: String) -> Result<(), Goodbye> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(Goodbye::TokenTooLong);
        }
        let connection = self.connections.get_mut(&id).expect("it has sent the token");
        if connection.presented.is_some() {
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

        connection.presented = Some(Token(token));
        // Otherwise the result of its recheck queues it.
        if !self.tokens.in_progress.contains_key(&connection.number) {
            self.tokens.waiting.push_back(id);
        }
        Ok(())
    }

    /// Passes waiting tokens to the program.
    ///
    /// Rechecks come first, or a flood of wrong tokens would end the rights of all connected clients. They take at most half of
    /// the places, so that new clients need not wait for them.
    pub(super) fn check_tokens(&mut self) {
        while let Some(&(_, id)) = self.tokens.rechecks.front()
            && self.tokens.in_progress.len() < MAX_CHECKS
            && self.tokens.running_rechecks() < MAX_CHECKS / 2
        {
            self.tokens.rechecks.pop_front();
            self.begin_recheck(id);
        }

        while self.tokens.in_progress.len() < MAX_CHECKS
            && let Some(id) = self.tokens.waiting.pop_front()
        {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            let number = connection.number;

            if self.tokens.in_progress.contains_key(&number) {
                // The two results could not be distinguished, so it might get the rights of the former connection.
                self.close(id, Goodbye::Unavailable);
            } else {
                connection.stage = connection.stage.max(Stage::Authenticating);
                let Token(token) = connection.presented.as_ref().expect("that is why it waits");
                self.outputs.push(GatewayOutput::Authenticate(number, token.clone()));
                self.tokens
                    .in_progress
                    .insert(number, Check::new(id, Purpose::Presented, self.now));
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
            if self.connections.get(&id).is_some_and(|it| it.stage < Stage::Admitted) {
                self.close(id, Goodbye::Unavailable);
            }
        }
    }

    pub(super) fn on_checked(&mut self, number: u64, mut result: Result<Rights, Goodbye>) {
        // The adapter may return a result that was not asked for.
        let check = self.tokens.in_progress.remove(&number);
        let asked = check.as_ref().map(|check| check.connection);
        let Some(id) = asked.or_else(|| self.ids.get(&number).copied()) else { return };
        let Some(connection) = self.connections.get(&id) else { return };
        if check.is_none() {
            if connection.stage != Stage::Greeted {
                return;
            }
            self.tokens.waiting.retain(|waiting| *waiting != id);
        }

        if check.as_ref().is_some_and(|check| check.is_cancelled) {
            result = Err(Goodbye::Unavailable);
        } else if matches!(result, Err(Goodbye::Unavailable)) {
            self.notice(id, None, format_args!("the check of a token is unavailable"));
        }
        match check.map_or(Purpose::Presented, |check| check.purpose) {
            Purpose::Presented => self.on_presented_token_checked(id, result),
            Purpose::Recheck => self.on_rechecked(id, result),
        }
    }

    fn on_presented_token_checked(&mut self, id: ConnectionId, result: Result<Rights, Goodbye>) {
        if matches!(result, Err(Goodbye::Unauthorized)) {
            self.status.unauthorized += 1;
            self.notice(id, None, format_args!("a token is refused"));
        }

        let connection = self.connections.get_mut(&id).expect("its token was checked");
        let token = connection.presented.take().expect("it has presented one");
        let accepted = match (&connection.admission, result) {
            (None, result) => result.and_then(|rights| self.admit(id, token, rights)),
            (Some(_), Ok(rights)) => self.renew(id, token, rights),
            // The old rights hold. A waiting recheck begins at once, or a revoked user could delay it with further tokens.
            (Some(_), Err(_)) => return self.begin_recheck(id),
        };
        if let Err(reason) = accepted {
            self.close(id, reason);
        }
    }

    /// Closes the connections of a user, and refuses those whose tokens are being checked.
    pub(super) fn disconnect_user(&mut self, user: String) {
        self.close_where(Goodbye::Expired, &|connection| connection.belongs_to(&user));
        self.tokens.revoke(user, self.now);
    }

    fn renew(&mut self, id: ConnectionId, token: Token, rights: Rights) -> Result<(), Goodbye> {
        let connection = self.connections.get_mut(&id).expect("its token was checked");
        let has_expired = connection.has_expired(self.now);
        let admission = connection.admission.as_mut().expect("an admitted connection renews");
        if has_expired || admission.user != rights.user {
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
        admission.token = token;
        admission.recheck = Recheck::after(self.now, id);
        connection.link.overtake(&admission.message(self.now, self.tick));
        self.due.push_back(id);
        Ok(())
    }

    fn admit(&mut self, id: ConnectionId, token: Token, rights: Rights) -> Result<(), Goodbye> {
        let connection = self.connections.get_mut(&id).expect("its token was checked");
        // The check may have begun before the program has revoked the token.
        if self.tokens.was_revoked_since(&rights.user, connection.heard_at) {
            return Err(Goodbye::Expired);
        }

        let limit = ReadLimit::of(&rights);
        connection.admission = Some(Admission {
            user: rights.user.clone(),
            expires_at: self.now.saturating_add(rights.validity),
            token,
            recheck: Recheck::after(self.now, id),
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
