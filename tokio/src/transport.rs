//! Opens the connections between nodes, with their encryption, and explains why one has failed.

use std::io;
use std::net::SocketAddr;

use hamok_server::{Cause, LobbyKey};
use rustls::{AlertDescription, ContentType};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::error::StartError;
use crate::tls::key::{KeyTls, explain_refusal};
use crate::tls::{Access, Tls, explain};
#[cfg(target_os = "linux")]
use crate::users::UserCheck;

#[derive(Clone)]
pub(crate) struct Transport {
    encryption: Encryption,
    /// A player shows a refusal as final, so a lost connection must not count as one.
    is_in_lobby: bool,
    #[cfg(target_os = "linux")]
    users: Option<UserCheck>,
}

#[derive(Clone)]
enum Encryption {
    None,
    Certificates(Tls),
    Key(KeyTls),
}

/// TCP, with or without TLS.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub(crate) type Opened = (Box<dyn Duplex>, Access);

impl Transport {
    pub(crate) fn new(
        tls: Option<Tls>,
        key: Option<&LobbyKey>,
        is_in_lobby: bool,
        #[cfg_attr(not(target_os = "linux"), expect(unused, reason = "only Linux checks users"))]
        allows_unencrypted: bool,
    ) -> Result<Self, StartError> {
        let encryption = match (tls, key) {
            (None, None) => Encryption::None,
            (Some(tls), None) => Encryption::Certificates(tls),
            (None, Some(key)) => {
                Encryption::Key(KeyTls::new(key).map_err(StartError::KeyUnsupported)?)
            }
            (Some(_), Some(_)) => return Err(StartError::KeyAndTls),
        };
        Ok(Self {
            #[cfg(target_os = "linux")]
            users: (matches!(encryption, Encryption::None) && !is_in_lobby && !allows_unencrypted)
                .then(UserCheck::default),
            encryption,
            is_in_lobby,
        })
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        !matches!(self.encryption, Encryption::None)
    }

    pub(crate) async fn accept(self, stream: TcpStream, from: SocketAddr) -> Result<Opened, Cause> {
        stream.set_nodelay(true)?;
        #[cfg(target_os = "linux")]
        if let Some(users) = &self.users {
            users.run(&stream, false).await?;
        }

        let failed = |error| self.cause_in_tls(&error);
        match &self.encryption {
            Encryption::None => Ok((Box::new(stream), Access::without_tls(from.ip()))),
            Encryption::Certificates(tls) => {
                let (stream, access) = tls.accept(stream).await.map_err(failed)?;
                Ok((Box::new(stream), access))
            }
            Encryption::Key(tls) => {
                Ok((Box::new(tls.accept(stream).await.map_err(failed)?), Access::Member))
            }
        }
    }

    pub(crate) async fn connect(self, address: String, target: String) -> Result<Opened, Cause> {
        let stream = TcpStream::connect(target).await?;
        stream.set_nodelay(true)?;
        // The system then closes the connection if its packets are lost for that long. Some sandboxes lack the option.
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&stream)
            .set_tcp_user_timeout(Some(hamok_server::internal::LOSS_TIMEOUT));
        // Another user could listen at the port of a stopped member, and would get the log.
        #[cfg(target_os = "linux")]
        if let Some(users) = &self.users {
            users.run(&stream, true).await?;
        }

        let failed = |error| self.cause_in_tls(&error);
        let stream: Box<dyn Duplex> = match &self.encryption {
            Encryption::None => Box::new(stream),
            Encryption::Certificates(tls) => {
                Box::new(tls.connect(&address, stream).await.map_err(failed)?)
            }
            Encryption::Key(tls) => Box::new(tls.connect(stream).await.map_err(failed)?),
        };
        Ok((stream, Access::Member))
    }

    /// Returns the refusal if a player without encryption receives a TLS record at the start of a connection.
    pub(crate) fn unexpected_tls(&self, first_bytes: &[u8]) -> Option<Cause> {
        if !self.is_in_lobby || self.is_encrypted() {
            return None;
        }

        // A record starts with its type and the major version 3. The length of our handshake starts with 0.
        let [kind, 3, ..] = *first_bytes else { return None };
        let is_tls = matches!(ContentType::from(kind), ContentType::Handshake | ContentType::Alert);
        is_tls.then(|| Cause::Incompatible(MISSING_TLS.into()))
    }

    /// Returns why an open connection has ended.
    pub(crate) fn cause(&self, error: io::Error) -> Cause {
        // In TLS 1.3, a client reads the refusal of its certificate in place of the first frame.
        if tls_error(&error).is_some() { self.cause_in_tls(&error) } else { error.into() }
    }

    fn cause_in_tls(&self, error: &io::Error) -> Cause {
        if let Encryption::Key(_) = self.encryption {
            return match tls_error(error).and_then(explain_refusal) {
                Some(text) => Cause::Incompatible(text),
                None => Cause::Unreachable(format!("TLS: {error}")),
            };
        }

        let text = format!("TLS: {}", explain(error));
        if !self.is_in_lobby {
            return Cause::Incompatible(text);
        }
        match tls_error(error) {
            Some(rustls::Error::AlertReceived(AlertDescription::HandshakeFailure)) => {
                Cause::Incompatible(NO_CERTIFICATES.into())
            }
            Some(_) => Cause::Incompatible(text),
            None => Cause::Unreachable(text),
        }
    }
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

const MISSING_TLS: &str = "it uses TLS, and this player does not; the player who joins needs a new \
    invitation, or the same `tls` setting as the host";
const NO_CERTIFICATES: &str = "it refuses TLS with this certificate, probably because its lobby has a \
    key; join with a new invitation, and without `tls`";
