//! Controls headless Chromium with the DevTools protocol.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::LazyLock;

use serde_json::{Value, json};

/// A page in Chromium, which must be installed.
pub(crate) struct Browser {
    process: Child,
    commands: ChildStdin,
    messages: BufReader<ChildStdout>,
    session: Value,
    /// What the page has logged as an error.
    pub(crate) errors: Vec<Value>,
}

/// Whether Chromium is installed. If it is not, one line reports that the tests are skipped.
#[expect(
    clippy::disallowed_methods,
    reason = "the environment only decides whether tests are skipped"
)]
pub(crate) static IS_INSTALLED: LazyLock<bool> = LazyLock::new(|| {
    let is_installed = Command::new("chromium").arg("--version").output().is_ok();
    if !is_installed {
        assert!(std::env::var_os("HAMOK_REQUIRE_ALL").is_none(), "install chromium");
        // Unlike `eprintln!`, this is not captured.
        _ = writeln!(std::io::stderr(), "skipped: the page of the simulator; install chromium");
    }
    is_installed
});

/// Chromium reads commands from file 3 and writes messages to file 4. It has no sandbox for root.
const START: &str = r#"
[ "$(id -u)" != 0 ] || set -- --no-sandbox "$@"
exec chromium --headless --remote-debugging-pipe "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1
"#;

impl Browser {
    /// Opens a file. Chromium stores its own files in `folder`.
    pub(crate) fn open(page: &Path, folder: &Path) -> Self {
        let mut shell = Command::new("sh");
        shell.args(["-c", START, "sh", "--no-first-run", "--disable-background-networking"]);
        shell.arg(format!("--user-data-dir={}", folder.display()));
        let mut process =
            shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("there is a shell");
        let commands = process.stdin.take().expect("it is piped");
        let messages = BufReader::new(process.stdout.take().expect("it is piped"));
        let mut browser =
            Self { process, commands, messages, session: Value::Null, errors: Vec::new() };
        let target = browser.command("Target.createTarget", json!({ "url": "about:blank" }));
        let attach = json!({ "targetId": target["targetId"], "flatten": true });
        browser.session = browser.command("Target.attachToTarget", attach)["sessionId"].take();
        for domain in ["Runtime.enable", "Log.enable", "Page.enable"] {
            browser.command(domain, json!({}));
        }
        browser.command("Page.navigate", json!({ "url": format!("file://{}", page.display()) }));
        browser.wait(|message| message["method"] == "Page.loadEventFired");
        browser
    }

    /// Returns the value of a JavaScript expression.
    pub(crate) fn evaluate(&mut self, expression: &str) -> Value {
        let arguments = json!({ "expression": expression, "returnByValue": true });
        let mut result = self.command("Runtime.evaluate", arguments);
        assert_eq!(result["exceptionDetails"], Value::Null, "{expression}");
        result["result"]["value"].take()
    }

    /// Presses a key, such as `ArrowDown`.
    pub(crate) fn press(&mut self, key: &str) {
        for kind in ["keyDown", "keyUp"] {
            self.command("Input.dispatchKeyEvent", json!({ "type": kind, "key": key }));
        }
    }

    fn command(&mut self, method: &str, arguments: Value) -> Value {
        let mut command = json!({ "id": 1, "method": method, "params": arguments });
        if !self.session.is_null() {
            command["sessionId"] = self.session.clone();
        }
        write!(self.commands, "{command}\0").expect("Chromium is installed and runs");
        let mut reply = self.wait(|message| message["id"] == 1);
        assert_eq!(reply["error"], Value::Null, "{method}");
        reply["result"].take()
    }

    /// Returns the next message with a property.
    fn wait(&mut self, has_property: impl Fn(&Value) -> bool) -> Value {
        loop {
            let mut message = Vec::new();
            self.messages.read_until(0, &mut message).expect("Chromium runs");
            assert_eq!(message.pop(), Some(0), "Chromium has ended; is it installed?");
            let message: Value = serde_json::from_slice(&message).expect("messages are JSON");
            let is_error = message["method"] == "Runtime.exceptionThrown"
                || message["params"]["type"] == "error"
                || message["params"]["entry"]["level"] == "error";
            if is_error {
                self.errors.push(message["params"].clone());
            }
            if has_property(&message) {
                return message;
            }
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // It may have ended already.
        _ = self.process.kill();
        _ = self.process.wait();
    }
}
