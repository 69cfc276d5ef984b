//! Addresses that cannot work.

use hamok_tokio::ProblemKind;

use crate::support::{address, addresses, refusal, server, start};

#[tokio::test]
async fn servers_cannot_advertise_the_same_address() {
    let (shared, seeds) = (address(), addresses::<3>());
    let first = start(server(&shared, &seeds).listen(&seeds[0])).await;
    for listen in &seeds[1..] {
        let error = server(&shared, &seeds).listen(listen).start().await.expect_err("it is taken");
        assert!(error.to_string().contains(&format!("advertise the address {shared}")), "{error}");
    }
    assert!(refusal(&first, ProblemKind::SameAddress).await.contains(&shared));
    assert_eq!(first.status().group, None);
}

#[tokio::test]
async fn a_seed_needs_a_host_and_a_port() {
    for seed in ["127.0.0.1", "server1", "server1:", "::1", "[::1]", "", "server1:70000"] {
        let error = server(&address(), &[seed.into()]).start().await.expect_err(seed).to_string();
        assert!(error.contains(&format!("{seed:?}")) && error.contains(":7401"), "{error}");
    }
}

#[tokio::test]
async fn errors_about_the_own_address_say_what_to_write() {
    // The lookup of this name fails without a request to a name server.
    let cases = [
        ("server\0:7409", "listen(\"0.0.0.0:7409\")"),
        ("127.0.0.1", "a host and a port"),
        ("0.0.0.0:7409", "write 127.0.0.1:7409"),
    ];
    for (address, advice) in cases {
        let error = server(address, &[]).start().await.expect_err(address).to_string();
        assert!(error.contains(advice), "{error}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_name_that_resolves_to_loopback_causes_a_warning() {
    use crate::support::is_logged;

    let _plain = (start(server("127.0.1.1:0", &[])).await, start(server("localhost:0", &[])).await);
    assert!(!is_logged("listen("));
    // A name for Rust. The C library converts it without a hosts file or a name server.
    let _named = start(server("127.0.257:0", &[])).await;
    assert!(is_logged("resolves to 127.0.1.1") && is_logged("listen(\"0.0.0.0:"));
}
