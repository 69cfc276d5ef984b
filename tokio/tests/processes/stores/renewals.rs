//! Passwords that change while a store is in use.

use std::future::{Ready, pending, ready};
use std::sync::{Arc, Mutex};
use std::{fs, io};

use hamok::stores::RemoteResult;
use hamok_tokio::{PostgresStore, RedisStore, RemoteStore};

use super::probe::Probe;
use super::servers::Server;

/// The service that issues passwords. Without one, it is down.
#[derive(Clone, Default)]
struct Vault(Arc<Mutex<Option<String>>>);

impl Vault {
    fn set(&self, password: Option<&str>) {
        *self.0.lock().unwrap() = password.map(String::from);
    }

    fn source(&self) -> impl Fn() -> Ready<io::Result<String>> + use<> {
        let vault = self.clone();
        let down = || io::Error::other("no route to https://vault/db?token=hunter2");
        move || ready(vault.0.lock().unwrap().clone().ok_or_else(down))
    }
}

/// `replace` lets the server accept only this password, and closes the connections.
fn check_renewal(store: impl RemoteStore, vault: &Vault, replace: impl Fn(&str)) {
    let mut probe = Probe::new().on(store);
    replace("hunter2&X=%1");
    probe.assert_waits("`password_from` has failed: no route to https://vault/db");
    vault.set(Some("hunter2&X=%1"));
    probe.assert_succeeds();

    vault.set(None);
    probe.assert_succeeds();

    vault.set(Some("hunter2&X=%1"));
    replace("hunter2-new");
    probe.assert_ends_up_waiting("authentication failed");
    vault.set(Some("hunter2-new"));
    probe.assert_succeeds();
}

#[test]
fn the_password_of_postgres_can_change() {
    let Some(mut server) = Server::postgres() else { return };
    let access = "host all hamok 127.0.0.1/32 trust\nhost all game 127.0.0.1/32 scram-sha-256";
    fs::write(server.folder().join("data/pg_hba.conf"), access).expect("the folder exists");
    server.start();
    server.sql("CREATE ROLE game LOGIN SUPERUSER");
    let without_password = PostgresStore::new(&server.url().replace("hamok@", "game@")).unwrap();
    Probe::new().on(without_password).assert_waits("the store reads no `.pgpass`");

    let vault = Vault::default();
    let store = PostgresStore::new(&server.url().replace("hamok@", "game:old@")).unwrap();
    check_renewal(store.password_from(vault.source()), &vault, |password| {
        server.sql(&format!("ALTER ROLE game PASSWORD '{password}'"));
        server.sql(
            "SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE usename = 'game'",
        );
    });
}

#[test]
fn the_password_of_redis_can_change() {
    let Some(mut server) = Server::redis() else { return };
    server.start();

    let vault = Vault::default();
    let store = RedisStore::new(&server.url().replace("//", "//game@")).unwrap();
    check_renewal(store.password_from(vault.source()), &vault, |password| {
        server.ask::<()>(&format!("ACL SETUSER game on resetpass >{password} ~* +@all"));
        server.ask::<u64>("CLIENT KILL USER game");
    });
}

#[tokio::test(start_paused = true)]
async fn a_function_that_hangs_is_reported() {
    let call = Probe::new().0;
    let postgres = PostgresStore::new("postgres://127.0.0.1:1").unwrap().password_from(pending);
    let redis = RedisStore::new("redis://127.0.0.1:1").unwrap().password_from(pending);
    for result in [postgres.perform(&call).await, redis.perform(&call).await] {
        let RemoteResult::Unavailable(error) = result else {
            panic!("{result:?} without a password")
        };
        assert_eq!(error.as_str(), "the function of `password_from` has no result within 10s");
    }
}
