//! Three nodes with encrypted connections. The program creates the certificates.
//!
//! ```text
//! cargo run --example tls
//! ```
//!
//! In production, create the authority once and keep its key in a safe place. Each server only needs
//! the certificate of the authority, and its own certificate and key.

use std::error::Error;
use std::net::TcpListener;

use hamok_tokio::{Map, Node, Tls};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, KeyUsagePurpose};

const SCORES: Map<String, u64> = Map::new("scores");

/// The authority that signs the certificates of all nodes.
struct Authority {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Result<Self, rcgen::Error> {
        let mut parameters = CertificateParams::new([])?;
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let key = KeyPair::generate()?;
        let certificate = parameters.self_signed(&key)?.pem();
        Ok(Self { certificate, issuer: Issuer::new(parameters, key) })
    }

    /// Creates a certificate for a node on `host`.
    fn sign(&self, host: &str) -> Result<Tls, Box<dyn Error>> {
        let key = KeyPair::generate()?;
        let parameters = CertificateParams::new([host.to_owned()])?;
        let certificate = parameters.signed_by(&key, &self.issuer)?;
        Ok(Tls::from_pem(&self.certificate, certificate.pem(), key.serialize_pem())?)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let authority = Authority::new()?;
    // Three different free ports. Servers use fixed ones.
    let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0"));
    let mut seeds = Vec::new();
    for listener in listeners {
        seeds.push(listener?.local_addr()?.to_string());
    }
    let mut nodes = Vec::new();
    for address in &seeds {
        let tls = authority.sign("127.0.0.1")?;
        nodes.push(Node::builder(address).seeds(&seeds).tls(tls).in_memory().start().await?);
    }
    for node in &nodes {
        node.ready().await?;
    }
    nodes[0].call(SCORES.set("ada", 7)).await?;
    println!("ada has {:?} points", nodes[1].call(SCORES.read("ada")).await?);
    Ok(())
}
