//! `serve`: a member with a port for trusted clients.
//!
//! `options.rs` and `settings.rs` have the flags, and `variables.rs` their variables.
//! `token_file.rs` finds or creates the tokens, and `reloading.rs`
//! applies replaced tokens and certificates. `signals.rs` stops the server, and `log.rs` keeps a blocked output from
//! stalling it.

mod log;
mod options;
mod reloading;
mod settings;
mod signals;
mod token_file;
mod variables;

use std::future::ready;
use std::io::ErrorKind;
use std::path;

use hamok::Config;
use hamok_tokio::{Builder, ClientPort, Node, PortCertificate, Rights, StartError, StopError, Tls};
use tokio::sync::watch;
use tracing::Level;

pub(crate) use self::log::with_log;
pub(crate) use self::options::Serve;
use self::reloading::{Reloader, Watch};
use self::signals::{Signal, Signals};
pub(crate) use self::variables::{
    PREFIX, add_variables, given_log_format, name_variables, warnings,
};
use crate::arguments::{addresses_of, require_address};
use crate::exit::{Code, Failure, Result};
use crate::files::Files;
use crate::probes::Probes;
use crate::tokens::Tokens;
use crate::{allocator, tls};

/// All tokens have the same user, so a client keeps its session and its lease when its token is replaced.
const USER: &str = "";

const NEEDS_TLS: &str =
    "without TLS, a server only listens on loopback; pass --ca, --cert and --key";

const AFTER_DAMAGE: &str = "if other servers have a majority, start this one with their --seeds and \
    --on-damage rejoin; otherwise run `hamok recover --damaged` with all folders, or restore a backup";

/// Takes the warnings about the command line, which must follow the first line of the log.
pub(crate) async fn serve(options: &Serve, warnings: &[String]) -> Result {
    log_start(options);
    for warning in warnings {
        // No level hides a misspelled variable.
        if tracing::enabled!(Level::WARN) {
            tracing::warn!("{warning}")
        } else {
            tracing::error!("{warning}")
        }
    }

    let seeds = addresses_of("--seeds", &options.seeds)?;
    check_addresses(options)?;

    tokio::spawn(allocator::return_free_memory());

    let mut watches = Vec::new();
    let tls = certificates(options, &mut watches)?;
    let certificate = port_certificate(options, &mut watches)?;
    let token_file = token_file::prepare(options)?;
    let mut files = Files::default();
    let tokens = watch::Sender::new(Tokens::load(&mut files, token_file.as_deref())?);

    // Until here, Ctrl-C ends a read that waits for a pipe.
    let signals = Signals::new()?;
    let probes = match &options.http {
        Some(http) => Some(Probes::start(http).await?),
        None => None,
    };
    let port = client_port(options, tokens.subscribe(), tls.clone(), certificate);
    let builder = options.settings.apply(member(options, tls).seeds(seeds), port);
    let node = builder.start().await.map_err(|error| not_started(error, options))?;

    // Probes and metrics must also work while the node is not ready.
    if let Some(probes) = probes {
        tokio::spawn(probes.follow(node.clone()));
    }
    tokio::spawn(announce(node.clone(), url(options)));

    node.admin().set_token_digest(tokens.borrow().digest());
    let running = node.clone();
    watches.push(Watch::new("tokens", files, move |files| {
        replace_tokens(&running, &tokens, Tokens::load(files, token_file.as_deref())?);
        Ok(())
    }));
    run(&node, signals, &Reloader::start(watches)?).await
}

/// An operator finds the release here during an upgrade, and the folder after a wrong mount.
fn log_start(options: &Serve) {
    let folder = path::absolute(&options.data).unwrap_or_else(|_| options.data.clone());
    tracing::info!(
        release = env!("CARGO_PKG_VERSION"),
        newest_version = options.settings.newest_version.unwrap_or(Config::LATEST_VERSION),
        data = if options.in_memory { "none".into() } else { folder.display().to_string() },
        "the server starts"
    );
}

fn check_addresses(options: &Serve) -> Result<()> {
    for (flag, address) in [
        ("--address", Some(&options.address)),
        ("--listen", options.listen.as_ref()),
        ("--clients", Some(&options.clients)),
        ("--advertise-clients", options.advertise_clients.as_ref()),
        ("--http", options.http.as_ref()),
    ] {
        address
            .map_or(Ok(()), |address| require_address(address))
            .map_err(|failure| failure.at(flag))?;
    }
    Ok(())
}

async fn run(node: &Node, mut signals: Signals, reloader: &Reloader) -> Result {
    let stopped = loop {
        tokio::select! {
            signal = signals.next() => match signal {
                Signal::Stop => break node.shutdown().await,
                Signal::Reload => reloader.reload_now(),
            },
            stopped = node.stopped() => break stopped,
        }
    };
    if stopped.is_ok() {
        tracing::info!("the server has shut down");
    }

    stopped.map(|()| Code::Done).map_err(|error| match error {
        StopError::DataLost => {
            Code::BadFile.with(format!("the log is an old copy or has lost data; {AFTER_DAMAGE}"))
        }
        StopError::Storage { .. } | StopError::Panicked | StopError::Recovery(_) | _ => {
            Code::Failed.with(error)
        }
    })
}

async fn announce(node: Node, url: String) {
    // Otherwise the node logs its problem.
    if node.ready().await.is_ok() {
        tracing::info!("ready for clients at {url}");
    }
}

fn url(options: &Serve) -> String {
    let has_certificate = options.cert.is_some() || options.clients_cert.is_some();
    let scheme = if has_certificate && !options.unencrypted_clients { "wss" } else { "ws" };
    format!("{scheme}://{}", options.clients)
}

fn member(options: &Serve, tls: Option<Tls>) -> Builder {
    let Serve { address, data, cluster, .. } = options;
    let mut builder = Node::builder(address).cluster(cluster).omit_change_events();
    builder = if options.in_memory { builder.in_memory() } else { builder.data_dir(data) };
    builder = builder.on_damage(options.on_damage.into());
    if let Some(listen) = &options.listen {
        builder = builder.listen(listen);
    }

    match tls {
        Some(tls) => builder.tls(tls),
        None if options.unencrypted_members => builder.allow_unencrypted(),
        None => builder,
    }
}

fn client_port(
    options: &Serve,
    tokens: watch::Receiver<Tokens>,
    tls: Option<Tls>,
    certificate: Option<PortCertificate>,
) -> ClientPort {
    let mut port = ClientPort::with_check(&options.clients, move |token| {
        ready(tokens.borrow().contains(&token).then(|| Rights::trusted(USER)))
    });
    if let Some(advertised) = &options.advertise_clients {
        port = port.advertise(advertised);
    }

    match (certificate, tls) {
        _ if options.unencrypted_clients => port.allow_unencrypted(),
        (Some(certificate), _) => port.certificate(certificate),
        (None, Some(tls)) => port.tls(tls),
        (None, None) => port,
    }
}

fn certificates(options: &Serve, watches: &mut Vec<Watch>) -> Result<Option<Tls>> {
    let (Some(ca), Some(cert), Some(key)) =
        (options.ca.clone(), options.cert.clone(), options.key.clone())
    else {
        return Ok(None);
    };
    let operators = options.operators.clone();
    let load = move |files: &mut Files| {
        let loaded = tls::load(files, &ca, &cert, &key)?;
        match &operators {
            Some(authority) => tls::with_operators(files, loaded, authority),
            None => Ok(loaded),
        }
    };
    watched("certificates", load, Tls::replace, watches).map(Some)
}

fn port_certificate(options: &Serve, watches: &mut Vec<Watch>) -> Result<Option<PortCertificate>> {
    let (Some(cert), Some(key)) = (options.clients_cert.clone(), options.clients_key.clone())
    else {
        return Ok(None);
    };
    let load = move |files: &mut Files| tls::load_for_port(files, &cert, &key);
    watched("certificate for clients", load, PortCertificate::replace, watches).map(Some)
}

/// Loads a value, and adds the watch that replaces it in all its clones.
fn watched<T: Clone + Send + 'static>(
    name: &'static str,
    load: impl Fn(&mut Files) -> Result<T> + Send + 'static,
    replace: fn(&T, &T),
    watches: &mut Vec<Watch>,
) -> Result<T> {
    let mut files = Files::default();
    let value = load(&mut files)?;

    let in_use = value.clone();
    watches.push(Watch::new(name, files, move |files| {
        replace(&in_use, &load(files)?);
        Ok(())
    }));
    Ok(value)
}

fn replace_tokens(node: &Node, tokens: &watch::Sender<Tokens>, new: Tokens) {
    let former = tokens.send_replace(new);
    node.admin().set_token_digest(tokens.borrow().digest());
    if !tokens.borrow().includes(&former) {
        node.disconnect_user(USER);
    }
}

/// The errors of the library name its methods, so this names the flags instead.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other errors need no advice")]
fn not_started(error: StartError, options: &Serve) -> Failure {
    match &error {
        StartError::Unencrypted { address } => Code::Usage.with(format!(
            "{address}: {NEEDS_TLS}, or --unencrypted-members if only the servers can reach it"
        )),
        StartError::Config(error) => Code::Usage.with(settings::explain(*error)),
        StartError::NoSeeds => Code::Usage.with("--max-servers is more than 1, so pass --seeds"),
        StartError::Listen { address, error: cause } => {
            if cause.kind() == ErrorKind::PermissionDenied && cause.raw_os_error().is_none() {
                return Code::Usage.with(format!(
                    "{address}: {NEEDS_TLS}, or --clients-cert and --clients-key, or \
                     --unencrypted-clients behind a proxy that ends TLS"
                ));
            }
            let of_members = if options.listen.is_some() { "--listen" } else { "--address" };
            let flag = if *address == options.clients { "--clients" } else { of_members };
            Code::Failed.with(format!("{error}; change {flag}"))
        }
        StartError::Damaged { path, error } => {
            Code::BadFile.with(format!("{}: {error}; {AFTER_DAMAGE}", path.display()))
        }
        StartError::File { .. } => Code::Failed.with(format!("{error}; check --data")),
        StartError::Restore { .. } => Code::BadFile.with(error),
        StartError::InvalidAddress { .. } | StartError::AddressTooLong { .. } => {
            Code::Usage.with(error)
        }
        StartError::FolderInUse { .. } | StartError::Conflict(_) => Code::Refused.with(error),
        _ => Code::Failed.with(error),
    }
}
