//! `serve`: a member with a port for trusted clients.

mod options;

use std::future::ready;
use std::io::{self, ErrorKind};

use hamok_tokio::{ClientPort, Node, Rights, StartError, StopError, Tls};
use tokio::sync::watch;

pub(crate) use self::options::Serve;
use crate::arguments::require_address;
use crate::exit::{Code, Failure, Result};
use crate::probes::Probes;
use crate::tokens::Tokens;

/// All tokens have the same user, so a client keeps its session and its lease when its token is replaced.
const USER: &str = "";

const NEEDS_TLS: &str =
    "without TLS, a server only listens on loopback; pass --ca, --cert and --key";

pub(crate) async fn serve(options: &Serve) -> Result {
    let Serve { address, listen, seeds, data, clients, http, cluster, .. } = options;
    let optional = [listen, http, &options.advertise_clients].into_iter().flatten();
    for address in [address, clients].into_iter().chain(seeds).chain(optional) {
        require_address(address)?;
    }

    let (mut signals, tls) = (Signals::new()?, certificates(options)?);
    if options.token_file.path.is_none() {
        Tokens::create_default()?;
    }
    let (tokens, current) = watch::channel(Tokens::read(options.token_file.path.as_deref())?);
    let probes = match http {
        Some(http) => Some(Probes::listen(http).await?),
        None => None,
    };
    let mut port = ClientPort::with_check(clients, move |token| {
        ready(current.borrow().contains(&token).then(|| Rights::trusted(USER)))
    });
    if let Some(advertised) = &options.advertise_clients {
        port = port.advertise(advertised);
    }
    let mut builder = Node::builder(address).seeds(seeds).data_dir(data).cluster(cluster);
    if let Some(listen) = listen {
        builder = builder.listen(listen);
    }
    if let Some(tls) = &tls {
        (builder, port) = (builder.tls(tls.clone()), port.tls(tls.clone()));
    }
    let node = builder.clients(port).start().await.map_err(|it| not_started(it, options))?;
    // Probes and metrics must also work while the node is not ready.
    probes.map(|probes| tokio::spawn(probes.serve(node.clone())));
    let url = format!("{}://{clients}", if tls.is_some() { "wss" } else { "ws" });
    tokio::spawn(announce(node.clone(), url));
    let stopped = loop {
        tokio::select! {
            signal = signals.next() => match signal {
                Signal::Stop => break node.shutdown().await,
                Signal::Reload => reload(&node, options, tls.as_ref(), &tokens),
            },
            stopped = node.stopped() => break stopped,
        }
    };
    if stopped.is_ok() {
        tracing::info!("the server has shut down");
    }

    stopped.map(|()| Code::Done).map_err(|error| match error {
        StopError::DataLost => Code::BadFile.with(
            "the log is an old copy or has lost data; start this server with an empty folder",
        ),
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

fn certificates(options: &Serve) -> Result<Option<Tls>> {
    let (Some(ca), Some(cert), Some(key)) = (&options.ca, &options.cert, &options.key) else {
        return Ok(None);
    };
    let tls = crate::tls::load(ca, cert, key)?;
    options.operators.iter().try_fold(tls, |tls, it| crate::tls::with_operators(tls, it)).map(Some)
}

fn reload(node: &Node, options: &Serve, tls: Option<&Tls>, tokens: &watch::Sender<Tokens>) {
    match certificates(options) {
        Ok(new) => tls.iter().zip(new).for_each(|(tls, new)| tls.replace(&new)),
        Err(failure) => tracing::error!("keeping the former certificates: {}", failure.text),
    }
    match Tokens::read(options.token_file.path.as_deref()) {
        Ok(new) => {
            let former = tokens.send_replace(new);
            if !tokens.borrow().includes(&former) {
                node.disconnect_user(USER);
            }
            tracing::info!("read the tokens again");
        }
        Err(failure) => tracing::error!("keeping the former tokens: {}", failure.text),
    }
}

/// The errors of the library name its methods, so this names the flags instead.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other errors need no advice")]
fn not_started(error: StartError, options: &Serve) -> Failure {
    match &error {
        StartError::Unencrypted { address } => Code::Usage.with(format!("{address}: {NEEDS_TLS}")),
        StartError::Listen { address, error: cause } => {
            if cause.kind() == ErrorKind::PermissionDenied && cause.raw_os_error().is_none() {
                return Code::Usage.with(format!("{address}: {NEEDS_TLS}"));
            }
            let of_members = if options.listen.is_some() { "--listen" } else { "--address" };
            let flag = if *address == options.clients { "--clients" } else { of_members };
            Code::Failed.with(format!("{error}; change {flag}"))
        }
        StartError::Damaged { path, error } => Code::BadFile.with(format!(
            "{}: {error}; if the other servers have a majority, start this one with an empty folder",
            path.display()
        )),
        StartError::Restore { .. } => Code::BadFile.with(error),
        StartError::InvalidAddress { .. } | StartError::AddressTooLong { .. } => {
            Code::Usage.with(error)
        }
        StartError::FolderInUse { .. } | StartError::Conflict(_) => Code::Refused.with(error),
        _ => Code::Failed.with(error),
    }
}

enum Signal {
    Stop,
    #[cfg_attr(not(unix), expect(dead_code, reason = "only Unix has SIGHUP"))]
    Reload,
}

/// SIGTERM, SIGINT and SIGHUP. Those that arrive during the start are handled after it.
#[cfg(unix)]
struct Signals([tokio::signal::unix::Signal; 3]);

#[cfg(unix)]
impl Signals {
    fn new() -> io::Result<Self> {
        use tokio::signal::unix::{SignalKind as Kind, signal};
        Ok(Self([signal(Kind::terminate())?, signal(Kind::interrupt())?, signal(Kind::hangup())?]))
    }

    async fn next(&mut self) -> Signal {
        let [terminate, interrupt, hangup] = &mut self.0;
        tokio::select! {
            _ = terminate.recv() => Signal::Stop,
            _ = interrupt.recv() => Signal::Stop,
            _ = hangup.recv() => Signal::Reload,
        }
    }
}

/// The events of the console. A logoff is not among them, since a service gets that of every user.
#[cfg(windows)]
struct Signals {
    ctrl_c: tokio::signal::windows::CtrlC,
    ctrl_break: tokio::signal::windows::CtrlBreak,
    close: tokio::signal::windows::CtrlClose,
    shutdown: tokio::signal::windows::CtrlShutdown,
}

#[cfg(windows)]
impl Signals {
    fn new() -> io::Result<Self> {
        use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};
        Ok(Self {
            ctrl_c: ctrl_c()?,
            ctrl_break: ctrl_break()?,
            close: ctrl_close()?,
            shutdown: ctrl_shutdown()?,
        })
    }

    async fn next(&mut self) -> Signal {
        tokio::select! {
            _ = self.ctrl_c.recv() => Signal::Stop,
            _ = self.ctrl_break.recv() => Signal::Stop,
            _ = self.close.recv() => Signal::Stop,
            _ = self.shutdown.recv() => Signal::Stop,
        }
    }
}
