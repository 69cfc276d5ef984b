//! The flags of `serve`.

use std::path::PathBuf;

use clap::Args;

use crate::arguments::TokenFile;

#[derive(Args)]
pub(crate) struct Serve {
    /// The data folder, which is created if it does not exist
    #[arg(long, value_name = "FOLDER", default_value = "hamok-data")]
    pub(crate) data: PathBuf,
    /// Where other servers and operators reach this one
    #[arg(long, default_value = "127.0.0.1:7401")]
    pub(crate) address: String,
    /// The local address for them, if it differs, such as 0.0.0.0:7401
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<String>,
    /// The --address of each server of the group, separated by commas [default: only this server]
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    pub(crate) seeds: Vec<String>,
    /// The local address for clients
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7501")]
    pub(crate) clients: String,
    /// Where clients reach this server. The clients of all servers learn it [default: none]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) advertise_clients: Option<String>,
    #[command(flatten)]
    pub(crate) token_file: TokenFile,
    /// The local address for /live, /ready and /metrics, without TLS [default: none]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) http: Option<String>,
    /// The name of the cluster. Servers with other names are refused
    #[arg(long, env = "HAMOK_CLUSTER", value_name = "NAME", default_value = "hamok")]
    pub(crate) cluster: String,
    // These have no variables, since HAMOK_CERT and HAMOK_KEY name the files of an operator.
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
}
