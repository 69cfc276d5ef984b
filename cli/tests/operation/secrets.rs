//! The command prints no key and no password that was passed in the wrong place.

use std::fs;
use std::process::Command;

use crate::support::*;

const KEY: &str = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\n";

#[test]
fn a_secret_in_an_argument_or_a_variable_is_not_printed() -> Result {
    let (root, [address]) = (TempDir::new()?, addresses());
    fs::write(root.path().join("flat"), KEY.replace('\n', "\\n"))?;
    let check = |arguments: &[&str], (name, value): (&str, &str), code, advice| {
        let mut command = Command::new("sh");
        command.args(["-c", r#""$0" "$@" 2>&1"#, HAMOK]).args(arguments).current_dir(&root);
        command.envs(["HAMOK_CA", "HAMOK_CERT", "HAMOK_KEY"].map(|name| (name, "flat")));
        let text = run(command.env(name, value)).ends(code, advice).output;
        assert!(!text.contains("hunter2") && !text.contains("104, 117, 110"), "{text}");
    };
    let flat = ("HAMOK_KEY", "flat");
    check(&["status", &address, "--json"], flat, 6, "line ends were replaced");
    for name in ["HAMOK_CA", "HAMOK_CERT", "HAMOK_KEY"] {
        check(&["status", "--help"], (name, KEY), 0, name);
        check(&["status", &address, "--json"], (name, KEY), 1, name);
    }
    check(&["status", &address, "--key", "hunter2"], flat, 1, "not its contents");
    check(&["status", &address, "--key", KEY], flat, 2, "pass the path");
    check(&["status", &address, &format!("--key={KEY}"), "--json"], flat, 2, r#""code":2"#);
    check(&["inspect", "LS0tLS1CRUdJTihunter2"], flat, 2, "pass the path");
    check(&["backup", "redis://:hunter2@localhost", "file"], flat, 2, "argument 2");
    check(&["status", "hamoks:127.0.0.1:7401/a/key=hunter2"], flat, 2, "an invitation");
    check(&["get", "ada:hunter2@localhost", "map"], flat, 2, "is not an address");
    check(&["backup", "host=db password=hunter2", "file"], flat, 2, "is not an address");
    check(&["dump", "none", "--collection", "feed://news?all"], flat, 1, "No such file");
    Ok(())
}
