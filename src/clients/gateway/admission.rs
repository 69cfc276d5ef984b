//! Admits a new connection: lets the program check its token, and gives it the rights that the program returns.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;

use super::access::Access;
use super::connection::{Admission, Connection, Stage, Turn};
use super::tokens::Token;
use super::{Gateway, GatewayOutput};
use crate::clients::ids::ConnectionId;
use crate::clients::rights::{Rights, Trust};
use crate::interface::Denial;
use crate::protocol::Goodbye;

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

    /// Passes waiting tokens to the program.
    pub(super) fn check_tokens(&mut self) {
        while self.tokens.in_progress.len() < MAX_CHECKS
            && let Some(Token { connection: id, text }) = self.tokens.waiting.pop_front()
        {
            let Some(connection) = self.connections.get(&id) else { continue };
            let number = connection.number;

            if self.tokens.in_progress.contains_key(&number) {
                // The two results could not be distinguished, so it might get the rights of the former connection.
                self.close(id, Goodbye::Unavailable);
            } else {
                self.tokens.in_progress.insert(number, id);
                self.outputs.push(GatewayOutput::Authenticate(number, text));
            }
        }
    }

    pub(super) fn on_authenticated(&mut self, number: u64, rights: Option<Rights>) {
        // The adapter may return a result that was not asked for.
        let asked = self.tokens.in_progress.remove(&number);
        let Some(id) = asked.or_else(|| self.ids.get(&number).copied()) else { return };

        match self.admit(id, rights) {
            Ok(()) => self.wake(id, Turn::AtOnce),
            Err(reason) => self.close(id, reason),
        }
    }

    /// Closes the connections of a user, and refuses those whose tokens are being checked.
    pub(super) fn disconnect_user(&mut self, user: String) {
        self.close_where(Goodbye::Expired, &|connection| connection.belongs_to(&user));
        self.tokens.revoke(user, self.now);
    }

    fn admit(&mut self, id: ConnectionId, rights: Option<Rights>) -> Result<(), Goodbye> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(()) };
        if connection.stage != Stage::Authenticating {
            return Ok(());
        }

        let Some(rights) = rights else {
            self.status.unauthorized += 1;
            return Err(Goodbye::Unauthorized);
        };
        // The check may have begun before the program has revoked the token.
        if self.tokens.was_revoked_since(&rights.user, connection.heard_at) {
            return Err(Goodbye::Expired);
        }

        let admission = Admission {
            user: rights.user.clone(),
            expires_at: self.now.saturating_add(rights.validity),
        };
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
        connection.admission = Some(admission);
        connection.stage = Stage::Admitted;

        let was_anonymous = self.anonymous.remove(&(connection.heard_at, id));
        debug_assert!(was_anonymous, "a connection is listed as anonymous until it is admitted");
        Ok(())
    }
}

const MAX_ANONYMOUS: usize = 4096;

/// The most tokens that the program checks at a time.
const MAX_CHECKS: usize = 64;

/// One of this many connections is reserved for trusted clients.
const TRUSTED_PART: usize = 8;
