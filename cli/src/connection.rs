//! The connection of a subcommand to the ports for clients.

use std::future::ready;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use clap::builder::BoolishValueParser;
use hamok::clients::Goodbye;
use hamok::{Call, Collection};
use hamok_tokio::{Client, ConnectError};
use tokio::time::sleep;

use crate::arguments::{TokenFile, address_list, positive_time, require_address};
use crate::exit::{Code, Failure, Result};
use crate::files::Files;
use crate::tokens::first_token;

pub(crate) struct Connection {
    pub(crate) client: Client,
    addresses: String,
    timeout: Option<Duration>,
}

/// How a client reaches its group.
#[derive(Args)]
pub(crate) struct Servers {
    /// The servers' ports for clients, separated by commas, such as 127.0.0.1:7501 or wss://example.com/hamok. Optional if HAMOK_URL is set
    ///
    /// A first argument such as HOST:PORT, localhost or an IP address is always an address. For a collection with such a name,
    /// pass the address, too.
    ///
    /// A URL with a password or a query is refused, so that no error shows a secret.
    addresses: String,
    #[command(flatten)]
    token_file: TokenFile,
    /// For TLS: the certificate of the servers' authority [default for wss://: those of the system]
    #[arg(long, env = "HAMOK_CA", hide_env_values = true, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Connect without TLS beyond loopback. The network can then read the token and the data
    #[arg(long, env = "HAMOK_ALLOW_UNENCRYPTED", value_parser = BoolishValueParser::new())]
    allow_unencrypted: bool,
    /// Wait up to this time for the connection, and again for each result: seconds, or such as 500ms or 2min [default: 10, and up to 600 for a result while the group responds]
    #[arg(long, value_name = "TIME", value_parser = positive_time)]
    timeout: Option<Duration>,
}

/// The response of the group. The `Result` around it fails if there is none.
pub(crate) type Outcome<T> = std::result::Result<T, hamok::Failure>;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
const LONGEST_TRANSFER: Duration = Duration::from_secs(600);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

impl Connection {
    /// Connects, does the work, and closes the session, so that the group keeps no result for a retry.
    pub(crate) async fn run<T>(
        servers: &Servers,
        work: impl AsyncFnOnce(&Self) -> Result<T>,
    ) -> Result<T> {
        let connection = Self::open(servers).await?;
        let result = work(&connection).await;
        connection.client.shutdown().await;
        result
    }

    /// Makes one call on a new connection.
    pub(crate) async fn call_once<R>(servers: &Servers, call: Call<R>) -> Result<R> {
        Self::run(servers, async |connection| connection.call(call).await).await
    }

    /// Connects for reads, which need no session. For changes, use [`Self::run`].
    pub(crate) async fn open(servers: &Servers) -> Result<Self> {
        let addresses = address_list(&servers.addresses);
        for address in &addresses {
            // The library checks URLs.
            if !address.contains("://") {
                require_address(address)?;
            }
        }

        let token = first_token(servers.token_file.path.clone())?;
        let timeout = servers.timeout;
        let mut connect = Client::connect(addresses)
            .token_from(move || ready(Ok(token())))
            .timeout(timeout.unwrap_or(DEFAULT_TIMEOUT));
        if let Some(ca) = &servers.ca {
            connect = connect
                .tls(crate::tls::read(&mut Files::default(), "ca", ca)?)
                .map_err(|error| Code::BadFile.with(format!("--ca {}: {error}", ca.display())))?;
        }
        if servers.allow_unencrypted {
            connect = connect.allow_unencrypted();
        }

        let client = connect.await.map_err(not_connected)?;
        Ok(Self { client, addresses: servers.addresses.clone(), timeout })
    }

    /// Retries a call until the timeout. It takes effect at most once.
    pub(crate) async fn call<R>(&self, call: Call<R>) -> Result<R> {
        Ok(self.outcome(call).await??)
    }

    /// Like [`Self::call`], but leaves all failures except the timeout to the caller.
    pub(crate) async fn outcome<R>(&self, call: Call<R>) -> Result<Outcome<R>> {
        self.in_time(self.client.retry(call)).await
    }

    /// Loads a collection with its jobs or deadlines.
    pub(crate) async fn follow_with_details(&self, collection: &impl Collection) -> Result<()> {
        self.call(collection.follow()).await?;
        if self.client.read(|view| view.has_details(collection)) {
            return Ok(());
        }
        Err(Code::Refused.with(
            "the server does not send its jobs and deadlines; that needs a token without limited \
             rights",
        ))
    }

    pub(crate) async fn in_time<T>(&self, work: impl Future<Output = T>) -> Result<T> {
        let result = tokio::select! {
            biased;
            result = self.client.timeout(self.timeout.unwrap_or(LONGEST_TRANSFER), work) => result,
            () = self.group_is_silent(), if self.timeout.is_none() => None,
        };
        result.ok_or_else(|| {
            Code::Unavailable.with(
                "no result in time, but a change may still take effect; run `hamok status`, or \
                 raise --timeout if the group is only slow",
            )
        })
    }

    /// Completes once the group has not responded for the default timeout.
    ///
    /// The probe waits behind a large value, and its own timeout does not pass while that makes progress.
    async fn group_is_silent(&self) {
        let mut responded_at = Instant::now();
        while responded_at.elapsed() < DEFAULT_TIMEOUT {
            sleep(PROBE_INTERVAL).await;
            if self.client.call(hamok::sync()).await.is_ok() {
                responded_at = Instant::now();
            }
        }
    }

    /// Returns the failure for servers that refuse the client after it had connected.
    pub(crate) fn refused(&self, reason: Goodbye) -> Failure {
        not_connected(ConnectError::Refused { address: self.addresses.clone(), reason })
    }
}

fn not_connected(error: ConnectError) -> Failure {
    match error {
        ConnectError::Refused { reason: Goodbye::Unauthorized, .. } => Code::Refused
            .with(format!("{error}; pass the right file as --token-file, or check HAMOK_TOKEN")),
        ConnectError::Refused { .. } => Code::Refused.with(error),
        ConnectError::TimedOut(_) => Code::Unavailable.with(with_flags(&error)),
        ConnectError::NoAuthorities => Code::Failed.with(format!("{error} as --ca")),
        ConnectError::NoAddresses
        | ConnectError::InvalidAddress(_)
        | ConnectError::TokenTooLong => Code::Usage.with(error),
        ConnectError::System(_) | _ => Code::Failed.with(error),
    }
}

/// Replaces the methods that an error of the library names.
fn with_flags(error: &ConnectError) -> String {
    let text = error.to_string().replace("call `tls`", "pass --ca");
    text.replace("`allow_unencrypted`", "--allow-unencrypted")
}
