//! The flags of `serve`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::settings::Settings;
use crate::arguments::TokenFile;
use crate::console::LogOptions;

#[derive(Args)]
pub(crate) struct Serve {
    /// The data folder, which is created if it does not exist
    #[arg(long, value_name = "FOLDER", default_value = "hamok-data")]
    pub(crate) data: PathBuf,
    /// Use no data folder. The data is lost unless a majority of the servers keeps running
    #[arg(long, conflicts_with_all = ["data", "create_token"])]
    pub(crate) in_memory: bool,
    /// What to do if the log in the data folder is damaged
    #[arg(long, value_name = "ACTION", value_enum, default_value_t, conflicts_with = "in_memory")]
    pub(crate) on_damage: OnDamage,
    /// Where other servers and operators reach this one
    #[arg(long, default_value = "127.0.0.1:7401")]
    pub(crate) address: String,
    /// The local address for them, if it differs, such as 0.0.0.0:7401
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<String>,
    /// The --address of each server of the group, separated by commas. The first start needs all of them [default: only this server]
    #[arg(long, value_name = "ADDRESSES")]
    pub(crate) seeds: Vec<String>,
    /// The local address for clients
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7501")]
    pub(crate) clients: String,
    /// Where clients reach this server. The clients of all servers learn it [default: none]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) advertise_clients: Option<String>,
    #[command(flatten)]
    pub(crate) token_file: TokenFile,
    /// Create the file of --token-file with a random token if it does not exist. Its default is then hamok.tokens in the data folder
    ///
    /// That file takes precedence over HAMOK_TOKEN. Only the user of the server can read it.
    ///
    /// `recover` and `restore` leave it in place.
    #[arg(long)]
    pub(crate) create_token: bool,
    /// The local address for /live, /ready and /metrics, without TLS [default: none]
    ///
    /// /live succeeds while the data loads, and then if the node's thread has made progress in the last 60 seconds.
    ///
    /// That leaves out the time in which the process was stopped or the machine slept.
    ///
    /// /ready succeeds if the node is a ready member within two seconds.
    ///
    /// All three answer GET and HEAD.
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) http: Option<String>,
    /// The name of the cluster. Servers with other names are refused
    #[arg(long, env = "HAMOK_CLUSTER", value_name = "NAME", default_value = "hamok")]
    pub(crate) cluster: String,
    /// For TLS: the certificate of the servers' authority
    #[arg(long, value_name = "FILE", requires_all = ["cert", "key"])]
    pub(crate) ca: Option<PathBuf>,
    /// For TLS: the certificate of this server
    #[arg(long, value_name = "FILE", requires = "ca")]
    pub(crate) cert: Option<PathBuf>,
    /// For TLS: the private key of this server
    #[arg(long, value_name = "FILE", requires = "ca")]
    pub(crate) key: Option<PathBuf>,
    /// For TLS: the certificate of the operators' authority
    #[arg(long, value_name = "FILE", requires = "ca")]
    pub(crate) operators: Option<PathBuf>,
    /// For TLS: the certificate of the port for clients [default: that of --cert]
    #[arg(long, value_name = "FILE", requires = "clients_key")]
    pub(crate) clients_cert: Option<PathBuf>,
    /// For TLS: the private key of the port for clients
    #[arg(long, value_name = "FILE", requires = "clients_cert")]
    pub(crate) clients_key: Option<PathBuf>,
    /// Serve clients without TLS on any address, for a proxy that ends TLS. Tokens and data are readable on that network
    #[arg(long, conflicts_with_all = ["clients_cert", "clients_key"])]
    pub(crate) unencrypted_clients: bool,
    /// Accept other servers without TLS on any address. Everyone who reaches that port can read and change all data. Operators are only accepted on loopback
    #[arg(long, conflicts_with_all = ["ca", "cert", "key", "operators"])]
    pub(crate) unencrypted_members: bool,
    #[command(flatten)]
    pub(crate) log: LogOptions,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

#[derive(Clone, Copy, Default, ValueEnum)]
pub(crate) enum OnDamage {
    /// Exit with code 6, and change nothing
    #[default]
    Fail,
    /// Keep the log as log.damaged, and get the data from the other servers, which must have a majority
    Rejoin,
}

impl From<OnDamage> for hamok_tokio::OnDamage {
    fn from(action: OnDamage) -> Self {
        match action {
            OnDamage::Fail => Self::Fail,
            OnDamage::Rejoin => Self::Rejoin,
        }
    }
}
