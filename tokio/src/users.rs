//! Checks the user at the other end of an unencrypted connection on Linux. `hamok_server` has the rule.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Instant;

use hamok_server::Cause;
use hamok_server::internal::socket_owners::{Ends, READS, Sockets, TABLES, Verdict};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// The tables can have megabytes. All waiting connections share the next read, so a refused user cannot cause many.
#[derive(Clone, Default)]
pub(crate) struct UserCheck(Arc<Mutex<Option<Read>>>);

struct Read {
    begun_at: Instant,
    sockets: Arc<Sockets>,
}

impl UserCheck {
    /// Fails unless the other end belongs to the user of this process, or to root.
    pub(crate) async fn run(&self, stream: &TcpStream, is_outgoing: bool) -> Result<(), Cause> {
        let ends = Ends { own: stream.local_addr()?, other: stream.peer_addr()?, is_outgoing };
        if is_outgoing && !ends.other.ip().to_canonical().is_loopback() {
            return Ok(());
        }

        for _ in 0..READS {
            match self.current_sockets().await?.judge(ends, own_user()) {
                Verdict::Trusted => return Ok(()),
                Verdict::Refused(text) => return Err(Cause::Incompatible(text)),
                Verdict::NotFound => {}
            }
        }
        Err(io::Error::from(ErrorKind::ConnectionReset).into())
    }

    async fn current_sockets(&self) -> io::Result<Arc<Sockets>> {
        let asked_at = Instant::now();
        let mut latest = Arc::clone(&self.0).lock_owned().await;
        if let Some(read) = latest.as_ref().filter(|read| read.begun_at > asked_at) {
            return Ok(Arc::clone(&read.sockets));
        }

        // The read keeps the lock, and stores its result even if this connection times out. Otherwise the oldest connection of a
        // backlog would always begin a read just before its deadline, and none would ever get a result.
        let read = spawn_blocking(move || {
            let begun_at = Instant::now();
            let sockets = Arc::new(read_sockets());
            *latest = Some(Read { begun_at, sockets: Arc::clone(&sockets) });
            sockets
        });
        Ok(read.await?)
    }
}

/// Returns why a server has closed the connection of an operator, if that is because of its user.
pub(crate) async fn explain_refusal(ends: Ends) -> Option<io::Error> {
    let own = own_user();
    let users = spawn_blocking(read_sockets).await.ok()?.users_at_other_end(ends);
    let other = users.into_iter().find(|other| own != 0 && *other != own)?;
    let text = format!(
        "the server runs as the user {other}, and has closed the connection; without TLS, it only admits that user \
        and root, so run this as one of them"
    );
    Some(io::Error::new(ErrorKind::PermissionDenied, text))
}

fn read_sockets() -> Sockets {
    // A system without IPv6 lacks the second table.
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    Sockets::parse(&TABLES.map(read).concat())
}

fn own_user() -> u32 {
    rustix::process::geteuid().as_raw()
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_read_serves_the_others_although_its_connection_has_timed_out() {
        let check = UserCheck::default();
        drop(check.current_sockets().now_or_never());
        assert!(check.0.lock().await.is_some());
    }
}
