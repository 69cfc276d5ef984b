//! PostgreSQL with TLS: each `sslmode`, with right and wrong certificates.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::process::Command;

use hamok_tokio::PostgresStore;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, GeneralSubtree, IsCa, Issuer, KeyPair,
    NameConstraints, date_time_ymd,
};

use super::probe::Probe;
use super::programs::find;
use super::servers::Server;
use crate::examples;
use crate::ports::reserve_address;
use crate::processes::wait_until;

/// The role `game` needs TLS, and `plain` must not use it.
const ACCESS: &str = "
    local all all trust
    host all hamok 127.0.0.1/32 trust
    hostssl all game 127.0.0.1/32 scram-sha-256
    hostssl all certified 127.0.0.1/32 cert
    hostnossl all plain 127.0.0.1/32 trust";
const UNTRUSTED: &str = "certificate is not signed by an authority in `sslrootcert`";

#[test]
fn the_options_for_tls_have_the_meanings_of_libpq() {
    let Some(server) = start_with_authority("") else { return };
    let probe = Probe::new();
    for options in [
        "",
        "sslmode=allow",
        "sslmode=require",
        "sslmode=require channel_binding=require",
        "sslmode=require sslrootcert=$/authority",
        "sslmode=verify-ca sslrootcert=$/authority host=wrong.test",
        "sslmode=verify-full sslrootcert=$/authority host=localhost",
        "sslmode=require user=certified sslcert=$/certified.crt sslkey=$/certified.key",
        "user=plain",
        "user=plain sslmode=allow",
    ] {
        probe.assert_succeeds(store(&server, options));
    }
    for (options, cause) in [
        ("sslmode=disable", "no pg_hba.conf entry"),
        ("sslmode=require user=plain", "no pg_hba.conf entry"),
        ("sslmode=require user=certified", "valid client certificate"),
        ("sslrootcert=$/other", UNTRUSTED),
        ("user=plain sslrootcert=$/other", UNTRUSTED),
        ("user=plain sslrootcert=$/other sslmode=allow", UNTRUSTED),
        ("user=hamok sslmode=require sslrootcert=$/other", UNTRUSTED),
        ("user=hamok sslmode=verify-ca sslrootcert=$/other", UNTRUSTED),
        ("user=hamok sslmode=verify-full sslrootcert=$/other host=localhost", UNTRUSTED),
        ("sslmode=verify-full sslrootcert=$/authority host=wrong.test", "not valid for name"),
        ("sslmode=verify-full sslrootcert=$/authority", "not valid for name"),
        ("user=hamok channel_binding=require", "channel binding"),
        ("password=hunter2-old", "password authentication failed"),
        ("password=hunter2-old sslmode=allow", "password authentication failed"),
    ] {
        probe.assert_waits(store(&server, options), cause);
    }

    let (folder, port) = (server.folder().display(), server.port());
    let socket =
        format!("host={folder} port={port} user=hamok dbname=postgres sslmode=verify-full");
    probe.assert_succeeds(PostgresStore::new(&socket).expect("it is valid"));

    server.sql("ALTER SYSTEM SET ssl = off");
    reload(&server);
    for options in ["user=hamok sslmode=require", "user=hamok sslrootcert=$/authority"] {
        probe.assert_waits(store(&server, options), "does not support TLS; enable it");
    }
}

#[test]
fn the_authorities_of_the_system_and_the_home_folder_work_with_tls_1_2() {
    let Some(server) = start_with_authority("-c ssl_max_protocol_version=TLSv1.2") else { return };
    let (home, authority) = (server.folder(), server.folder().join("data/authority"));
    let example = |options: &str, folder: &tempfile::TempDir| {
        let url = format!("postgresql://game:hunter2@localhost:{}/postgres", server.port());
        let mut example = examples::command("postgres");
        example.args([format!("{url}?channel_binding=require&{options}"), reserve_address()]);
        example.env("HOME", home).env("SSL_CERT_FILE", &authority).current_dir(folder);
        example
    };
    let keeps_a_user = |options| {
        let folder = tempfile::tempdir().expect("it can be created");
        let example = examples::Example::spawn(example(options, &folder));
        wait_until(options, || example.lines().contains(&"user 17 is Some(\"Ada\")".into()));
        server.sql("TRUNCATE hamok_entries, hamok_rows");
    };
    keeps_a_user("sslrootcert=system");

    let folder = tempfile::tempdir().expect("it can be created");
    let refused = example("sslmode=verify-full", &folder).output().expect("the example exists");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("set `sslrootcert`"), "{refused:?}");

    fs::create_dir(home.join(".postgresql")).expect("the folder exists");
    fs::copy(&authority, home.join(".postgresql/root.crt")).expect("the folder exists");
    keeps_a_user("sslmode=verify-full");
}

#[test]
fn self_signed_certificates_work_until_they_expire() {
    let Some(server) = start_with_authority("") else { return };
    let probe = Probe::new();
    let sign_until = |year| {
        let (mut params, key) = authority("localhost");
        params.not_after = date_time_ymd(year, 1, 1);
        write(&server, "server.crt", &params.self_signed(&key).expect("it is valid").pem());
        write(&server, "server.key", &key.serialize_pem());
        reload(&server);
    };
    let pinned =
        |host| store(&server, &format!("sslmode=verify-full sslrootcert=$/server.crt host={host}"));
    sign_until(3000);
    probe.assert_succeeds(pinned("localhost"));
    probe.assert_waits(pinned("wrong.test"), "not valid for name");
    sign_until(2000);
    probe.assert_waits(pinned("localhost"), "certificate has expired");
}

#[test]
fn certificates_of_version_1_are_checked() {
    let Some(server) = start_with_authority("") else { return };
    let Some(openssl) = find("openssl", "OpenSSL", "openssl") else { return };
    let probe = Probe::new();
    let run = |arguments: &str| {
        let mut command = Command::new(&openssl);
        command.args(arguments.split(' ')).current_dir(server.folder().join("data"));
        assert!(command.output().expect("it runs").status.success(), "{arguments}");
    };
    // Before OpenSSL 3.2, these certificates have version 1.
    let sign = |name: &str, options: &str| {
        run(&format!("req -new -key {name}.key -subj /CN={name} -out request"));
        run(&format!("x509 -req -in request -out {name}.crt {options}"));
        reload(&server);
    };
    let with = |options| store(&server, &format!("user=hamok sslmode=require {options}"));
    let by_authority = "-CA authority -CAkey authority.key";

    sign("server", "-signkey server.key");
    probe.assert_succeeds(store(&server, "sslmode=require channel_binding=require"));
    probe.assert_succeeds(with("sslrootcert=$/server.crt"));
    probe.assert_waits(with("sslrootcert=$/authority"), "not signed");

    // With TLS 1.2, the server refuses a client's key on another curve than P-256.
    run("genpkey -algorithm RSA -out certified.key");
    sign("certified", by_authority);
    for (protocol, key) in [("TLSv1.3", "ED25519"), ("TLSv1.3", "RSA"), ("TLSv1.2", "RSA")] {
        server.sql(&format!("ALTER SYSTEM SET ssl_max_protocol_version = '{protocol}'"));
        run(&format!("genpkey -algorithm {key} -out server.key"));
        sign("server", by_authority);
        let client = "user=certified sslcert=$/certified.crt sslkey=$/certified.key";
        probe.assert_succeeds(store(&server, &format!("{client} sslrootcert=$/authority")));
    }
    probe.assert_waits(with("sslrootcert=$/other"), "not signed");
    probe.assert_waits(with("sslrootcert=$/authority sslmode=verify-full"), "name");

    // This authority has the right name, but another key.
    let (mut params, key) = authority("authority");
    write(&server, "namesake", &params.self_signed(&key).expect("it is valid").pem());
    probe.assert_waits(with("sslrootcert=$/namesake"), "not signed");

    // This one has the right key, but may only sign for one name.
    let key = fs::read_to_string(server.folder().join("data/authority.key")).expect("it exists");
    let key = KeyPair::from_pem(&key).expect("it is valid");
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DirectoryName(
            named("other").0.distinguished_name,
        )],
        excluded_subtrees: Vec::new(),
    });
    write(&server, "constrained", &params.self_signed(&key).expect("it is valid").pem());
    probe.assert_waits(with("sslrootcert=$/constrained"), "its certificate");

    sign("server", &format!("{by_authority} -days 0"));
    wait_until("it has expired", || {
        probe.on(with("sslrootcert=$/authority")).perform().1.contains("has expired")
    });
}

#[test]
fn another_machine_is_verified_by_default() {
    let Some(server) = start_with_authority("") else { return };
    let probe = Probe::new();
    // The system sends this to loopback, but it is no loopback address.
    let with = |options| {
        let url = url(&server, options).replace("127.0.0.1", "0.0.0.0 host=localhost");
        PostgresStore::new(&url).expect(options)
    };
    probe.assert_succeeds(with("sslrootcert=$/authority"));
    probe.assert_waits(with("user=hamok"), UNTRUSTED);
    probe.assert_succeeds(with("user=plain sslmode=prefer"));
}

#[test]
fn certificates_can_be_renewed_while_the_store_is_in_use() {
    let Some(server) = start_with_authority("") else { return };
    let options = "user=certified sslmode=verify-ca sslrootcert=$/authority \
        sslcert=$/certified.crt sslkey=$/certified.key";
    let mut probe = Probe::new().on(store(&server, options));

    // Only the key is new so far.
    write(&server, "certified.key", &named("certified").1.serialize_pem());
    let log = probe.assert_succeeds();
    assert!(log.contains("former certificates: `sslkey` is not the key"), "{log}");
    let refusal = PostgresStore::new(&url(&server, options)).expect_err("it has no former ones");
    assert!(refusal.to_string().contains("`sslkey` is not"));

    issue_certificates(&server);
    reload(&server);
    disconnect(&server, "certified");
    probe.assert_recovers();

    fs::remove_file(server.folder().join("data/authority")).expect("it exists");
    disconnect(&server, "certified");
    probe.assert_recovers();
}

fn store(server: &Server, options: &str) -> PostgresStore {
    PostgresStore::new(&url(server, options)).expect(options)
}

/// `$` stands for the folder of the certificates. Because of `hostaddr`, no host is looked up.
fn url(server: &Server, options: &str) -> String {
    let options = options.replace('$', &server.folder().join("data").to_string_lossy());
    let address = format!("hostaddr=127.0.0.1 port={} dbname=postgres", server.port());
    format!("{address} user=game password=hunter2 {options}")
}

fn start_with_authority(arguments: &str) -> Option<Server> {
    let mut server = Server::postgres()?;
    issue_certificates(&server);
    write(&server, "pg_hba.conf", ACCESS);
    write(&server, "postgresql.auto.conf", "ssl = on\nssl_ca_file = 'authority'\n");

    server.start_with(arguments);
    for role in ["game", "certified", "plain"] {
        server.sql(&format!("CREATE ROLE {role} LOGIN SUPERUSER PASSWORD 'hunter2'"));
    }
    Some(server)
}

/// Replaces the authorities, and the certificates of the server and the client.
fn issue_certificates(server: &Server) {
    let [_, issuer] = ["other", "authority"].map(|name| {
        let (params, key) = authority(name);
        write(server, name, &params.self_signed(&key).expect("it is valid").pem());
        write(server, &format!("{name}.key"), &key.serialize_pem());
        Issuer::new(params, key)
    });
    for (file, name) in [("server", "localhost"), ("certified", "certified")] {
        let (params, key) = named(name);
        let certificate = params.signed_by(&key, &issuer).expect("it is valid");
        write(server, &format!("{file}.crt"), &certificate.pem());
        write(server, &format!("{file}.key"), &key.serialize_pem());
    }
}

fn disconnect(server: &Server, role: &str) {
    let sessions = format!("pg_stat_activity WHERE usename = '{role}'");
    server.sql(&format!("SELECT pg_terminate_backend(pid, 9000) FROM {sessions}"));
}

fn named(name: &str) -> (CertificateParams, KeyPair) {
    let mut params = CertificateParams::new([name.into()]).expect("the name is valid");
    params.distinguished_name.push(DnType::CommonName, name);
    (params, KeyPair::generate().expect("a key can be generated"))
}

fn authority(name: &str) -> (CertificateParams, KeyPair) {
    let (mut params, key) = named(name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    (params, key)
}

/// The server refuses a key that other users can read.
fn write(server: &Server, name: &str, text: &str) {
    let file = server.folder().join("data").join(name);
    let owner = server.folder().metadata().expect("the folder exists").uid();
    fs::write(&file, text).expect("the folder exists");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).expect("the file exists");
    chown(&file, Some(owner), None).expect("the file exists");
}

fn reload(server: &Server) {
    let loaded = || server.number("SELECT (extract(epoch FROM pg_conf_load_time()) * 1e6)::bigint");
    let before = loaded();
    server.sql("SELECT pg_reload_conf()");
    wait_until("the server has read its files", || loaded() > before);
}
