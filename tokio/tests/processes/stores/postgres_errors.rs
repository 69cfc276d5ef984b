//! Which errors of PostgreSQL reject a change, and which let it wait.

use hamok_tokio::PostgresStore;
use hamok_tokio::hamok::stores::{RemoteOutcome, RemoteResult};

use super::probe::Probe;
use super::servers::{Server, blocking};

const EMPTY_TABLES: &str = r#"
    DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO game;
    CREATE TABLE hamok_entries (map bytea, key bytea, value bytea NOT NULL, PRIMARY KEY (map, key));
    CREATE TABLE hamok_rows (map bytea PRIMARY KEY, "group" bigint, term bigint, last bigint, outcome bytea);
    GRANT ALL ON hamok_entries, hamok_rows TO game; ALTER ROLE game RESET ALL;"#;

#[test]
fn a_refused_operation_is_recorded_as_rejected() {
    let Some(server) = start() else { return };
    let probe = Probe::new();
    let unique = "CREATE UNIQUE INDEX ON hamok_entries (map); INSERT INTO hamok_entries VALUES ('texts', '', '')";
    let deferred = "CREATE TABLE known (key bytea PRIMARY KEY);
        ALTER TABLE hamok_entries ADD FOREIGN KEY (key) REFERENCES known INITIALLY DEFERRED";
    for (rule, reason) in [
        (unique, "unique constraint"),
        (deferred, "foreign key"),
        ("ALTER TABLE hamok_entries ENABLE ROW LEVEL SECURITY", "row-level security"),
        (&trigger("RAISE 'not today'"), "not today"),
        (&trigger("RAISE 'own code' USING ERRCODE = 'U0001'"), "own code"),
        (&trigger("ASSERT false"), "assertion failed"),
        (&trigger("RETURN NULL"), "skips or hides the row"),
    ] {
        server.sql(&format!("{EMPTY_TABLES} {rule}"));
        let result = blocking(store(&server, ""))(&probe.0);
        let RemoteResult::Completed(RemoteOutcome::Failed(error)) = &result else {
            panic!("{reason}: {result}");
        };
        assert!(error.as_str().contains(reason), "{error}");

        // A late copy arrives when the rule is gone.
        server.sql("DROP TABLE hamok_entries");
        assert_eq!(server.connect()(&probe.0), result);
        assert_eq!(server.entries("texts"), []);
    }
}

#[test]
fn a_change_waits_for_a_database_that_cannot_write() {
    let Some(server) = start() else { return };
    let probe = Probe::new();
    // The row would contain the previous value.
    let quotes_row = "ALTER TABLE hamok_rows ADD CHECK (outcome IS NULL);
        INSERT INTO hamok_entries VALUES ('texts', '\\007hunter2', 'hunter2')";
    for (state, cause) in [
        ("ALTER ROLE game SET default_transaction_read_only = on", "read-only transaction"),
        ("REVOKE INSERT ON hamok_entries FROM game", "permission denied"),
        ("DROP TABLE hamok_rows", "grant `CREATE`"),
        (quotes_row, "violates check constraint"),
        (&trigger("RAISE '%', NEW.key USING ERRCODE = 'deadlock_detected'"), "40P01"),
        (&trigger("EXECUTE format('TABLE %I', NEW.value)"), "42P01"),
        (&trigger("PERFORM pg_cancel_backend(pg_backend_pid()), pg_sleep(1)"), "no result"),
        (&trigger("PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(1)"), "connection"),
    ] {
        server.sql(&format!("{EMPTY_TABLES} {state}"));
        probe.assert_waits(store(&server, ""), cause);
    }

    for (options, cause) in [
        ("?user=game?password%3Dhunter2", "check the separators"),
        (";password=hunter2", "check the separators"),
        ("?options=-cwork_mem%3D1MB?password%3Dhunter2", "check the separators"),
        ("?user=hunter2&password=hunter2", "does not exist"),
    ] {
        probe.assert_waits(store(&server, options), cause);
    }
}

fn start() -> Option<Server> {
    let mut server = Server::postgres()?;
    server.start_with("-c fsync=off");
    server.sql("CREATE ROLE game LOGIN");
    Some(server)
}

fn store(server: &Server, options: &str) -> PostgresStore {
    PostgresStore::new(&(server.url().replace("hamok@", "game@") + options)).expect("it is valid")
}

fn trigger(statement: &str) -> String {
    format!(
        "CREATE FUNCTION own() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {statement}; RETURN NEW; END $$;
        CREATE TRIGGER own BEFORE INSERT ON hamok_entries FOR EACH ROW EXECUTE FUNCTION own()"
    )
}
