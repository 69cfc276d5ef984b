//! Both sides log why a certificate is refused.

use hamok_tokio::{Node, Tls};
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, date_time_ymd};

use crate::ports::reserve_address;
use crate::support::Server;

type Authority = CertifiedIssuer<'static, KeyPair>;
type Change = fn(&mut CertificateParams);

const EXPIRED: Change = |it| it.not_after = date_time_ymd(2001, 1, 1);
const EARLY: Change = |it| it.not_before = date_time_ymd(3001, 1, 1);

#[test]
fn the_certificate_of_the_node_that_connects() {
    let (ours, other) = (authority(), authority());
    let cases: [(_, Change, _); 4] = [
        (&ours, EXPIRED, "has expired"),
        (&ours, EARLY, "not valid yet"),
        (&ours, |it| it.extended_key_usages = vec![ServerAuth], "client authentication"),
        (&other, |_| {}, "trusted authority"),
    ];
    // One node refuses all of them, and they are on one host.
    let seed = reserve_address();
    let good = start(&seed, &seed, tls(&ours, &ours, |_| {}));
    for (issuer, change, reason) in cases {
        let address = reserve_address();
        assert_both_log(&good, &start(&address, &seed, tls(&ours, issuer, change)), reason);
    }
}

#[test]
fn the_certificate_of_the_node_that_accepts() {
    let (ours, other) = (authority(), authority());
    let cases: [(_, Change, _); 4] = [
        (&ours, EXPIRED, "has expired"),
        (&ours, |it| it.extended_key_usages = vec![ClientAuth], "serverAuth"),
        (&ours, |it| it.subject_alt_names.truncate(1), "not valid for"),
        (&other, |_| {}, "trusted authority"),
    ];
    for (issuer, change, reason) in cases {
        let (seed, address) = (reserve_address(), reserve_address());
        let bad = start(&seed, &seed, tls(&ours, issuer, change));
        assert_both_log(&start(&address, &seed, tls(&ours, &ours, |_| {})), &bad, reason);
    }
}

fn assert_both_log(good: &Server, bad: &Server, reason: &str) {
    bad.wait_for_warning(reason);
    bad.wait_for_warning("the certificate of this node");
    good.wait_for_warning(reason);
    good.wait_for_warning("its certificate");
}

fn start(address: &str, seed: &str, tls: Tls) -> Server {
    Server::start(Node::builder(address).seeds([seed]).tls(tls))
}

fn authority() -> Authority {
    let mut parameters = CertificateParams::default();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Authority::self_signed(parameters, KeyPair::generate().expect("a key")).expect("it is signed")
}

fn tls(trusted: &Authority, issuer: &Authority, change: Change) -> Tls {
    let names = ["node.test", "127.0.0.1"].map(str::to_owned);
    let mut parameters = CertificateParams::new(names).expect("valid names");
    change(&mut parameters);
    let key = KeyPair::generate().expect("a key");
    let certificate = parameters.signed_by(&key, issuer).expect("it is signed");
    Tls::from_pem(trusted.pem(), certificate.pem(), key.serialize_pem()).expect("valid")
}
