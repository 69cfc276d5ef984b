//! The builder with which a test describes its application.

use std::error::Error;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;
use hamok_server::Settings;

use super::process::Process;
use super::release::{Description, Release, boxed};
use super::script::Script;
use crate::world::ExternalStore;

/// The async functions of an application, on simulated servers and clients. Pass it to [`check`](crate::check).
///
/// Three servers with disks and default settings run for a minute with faults. Then the faults end, and the
/// application runs on until its [final check](Application::finally) holds. Any panic fails the run.
/// [The manual](hamok::manual::testing) has a whole service.
///
/// [`check_with`](crate::check_with) chooses among these [faults](crate::Fault). A [profile](crate::Profile) selects none
/// (`Calm`), all (`Storm`), or all at three times their rate (`Radioactive`). A rate counts the faults in a million seconds,
/// and is 10,000 to 50,000 in a storm.
///
/// | `Fault` | effect |
/// |---|---|
/// | `Crash`, `CrashMidway`, `CrashLeader` | A process is killed or loses power: at any time, while it works, or as the leader. |
/// | `CrashAll` | All servers lose power. Or one machine is cut off while the other servers take a snapshot and crash, so that its streams get a gap. |
/// | `Stop`, `Pause` | A process shuts down and restarts, or is suspended. Some pauses begin between a task's read and its write, and the other machines then begin more [rounds](Process::repeat), often with the same first small [random](Process::random) numbers. |
/// | `Partition`, `OneWay`, `IsolateLeader` | Machines are cut off, in both directions or in one. |
/// | `Flap`, `SlowDisk` | The connections of a process are reset, or its disk hangs. |
/// | `IsolateHolder` | A process with one of your guards or jobs is paused, cut off or killed, until the group has passed that on. |
/// | `ClockJump` | The [date](crate::AppNode::system_time) of a machine jumps by up to two hours, and later jumps back. It only strikes machines that have read the date. |
/// | `Drop` | TCP must repeat this share of a million packets, during the whole run. No profile selects it. |
///
/// The store of remote maps only has the faults that you add: [`store_outages`](Application::store_outages),
/// [`store_batch_limit`](Application::store_batch_limit) and [`refuse_keys`](Application::refuse_keys).
///
/// A script adds an outage with `begin_store_outage`. `plain_store` selects a store without transactions.
///
/// Most faults wait until one of your tasks has run, and strike before its next call is sent or answered. A
/// *check-then-act* bug needs another write between a task's read and its write, so some pauses hold a task at that
/// point. Tasks outside of rounds are held, too, above all those that seldom write.
///
/// ```
/// use hamok::Map;
/// use hamok_sim::{Application, check};
///
/// const ORDERS: Map<u64, String> = Map::new("orders");
///
/// check(0..2, || {
///     Application::new(async |node| {
///         node.repeat(async |order| {
///             if node.retry(ORDERS.set(order, "tea")).await.is_ok() {
///                 assert_ne!(node.call(ORDERS.read(order)).await, Ok(None));
///             }
///         })
///         .await;
///     })
/// });
/// ```
#[must_use]
pub struct Application {
    pub(super) description: Description,
    pub(super) script: Option<ScriptFunction>,
}

pub(super) type ScriptFunction = Box<dyn FnOnce(&mut Script<'_>)>;

impl Application {
    /// Returns an application whose servers run this function.
    ///
    /// It is called after each start of a server, once that is [ready](crate::AppNode::ready). The server
    /// continues when the function returns. A crash runs no further code of the process, not even destructors.
    ///
    /// What the function captures is shared by all processes, and survives crashes. The function must not use
    /// other clocks, random numbers, threads or sockets than those of its [`Process`].
    pub fn new(server: impl AsyncFn(Process) + 'static) -> Self {
        let description = Description {
            first: Release { server: Some(boxed(server)), ..Release::default() },
            second: Release::default(),
            clients: 0,
            is_lobby: false,
            has_stress: false,
            store: ExternalStore::default(),
            has_store_outages: false,
            final_checks: Vec::new(),
            time_limit: Duration::from_secs(120),
            expected_panics: Vec::new(),
            situations: Vec::new(),
        };
        Self { description, script: None }
    }

    /// Changes the settings of each server, as a real program does. Leave the address and the seeds unchanged.
    ///
    /// Use `settings.configure(|config| …)` for the `Config`. With `settings.has_disk = false`, random faults only end
    /// a server while the others can keep the data. `Config::verbose` is always set, since the checkers need its
    /// events.
    pub fn settings(mut self, change: impl Fn(&mut Settings) + 'static) -> Self {
        self.description.first.settings = Some(Rc::new(change));
        self
    }

    /// Gives the servers a very short log and history. Snapshots and [gaps in streams](crate::Missed) are then common.
    pub fn stress(mut self) -> Self {
        self.description.has_stress = true;
        self
    }

    /// Lets server 0 host a [lobby](hamok::manual::lobbies), which the other servers join.
    pub fn in_lobby(mut self) -> Self {
        self.description.is_lobby = true;
        self
    }

    /// Adds [clients](hamok::manual::clients) that run this function once they are connected.
    ///
    /// # Panics
    /// If it has clients already. Use [`Process::number`] to give them different roles.
    #[track_caller]
    pub fn clients(mut self, count: usize, client: impl AsyncFn(Process) + 'static) -> Self {
        assert!(
            self.description.first.client.is_none(),
            "all clients run one function; let it choose a role by `number()`"
        );
        self.description.clients = count;
        self.description.first.client = Some(boxed(client));
        self
    }

    /// Sets the [rights](hamok::manual::rights) of the client with each number. A server calls the function for
    /// each connection. By default, clients are trusted.
    pub fn rights(mut self, rights: impl Fn(usize) -> Rights + 'static) -> Self {
        self.description.first.rights = Some(Rc::new(rights));
        self
    }

    /// Restarts the servers with a second function, one at a time, during the faults.
    pub fn upgrade(mut self, server: impl AsyncFn(Process) + 'static) -> Self {
        self.description.second.server = Some(boxed(server));
        self
    }

    /// Replaces the [settings](Application::settings) of upgraded servers.
    pub fn upgrade_settings(mut self, change: impl Fn(&mut Settings) + 'static) -> Self {
        self.description.second.settings = Some(Rc::new(change));
        self
    }

    /// Replaces the [rights](Application::rights) that upgraded servers give.
    pub fn upgrade_rights(mut self, rights: impl Fn(usize) -> Rights + 'static) -> Self {
        self.description.second.rights = Some(Rc::new(rights));
        self
    }

    /// Restarts the clients with a second function, one at a time, after the servers.
    pub fn upgrade_clients(mut self, client: impl AsyncFn(Process) + 'static) -> Self {
        self.description.second.client = Some(boxed(client));
        self
    }

    /// Adds a check for the end. It runs on the leader, once the faults and all [rounds](Process::repeat) have ended.
    ///
    /// An error means "not yet": the application runs on, and the check is repeated until the
    /// [time limit](Application::time_limit). [`ensure!`](crate::ensure) returns such an error. A panic fails the run at once.
    pub fn finally(
        mut self,
        check: impl AsyncFn(Process) -> Result<(), Box<dyn Error>> + 'static,
    ) -> Self {
        self.description.final_checks.push(boxed(check));
        self
    }

    /// Sets the longest simulated wait for the end after the faults, and for each step of a script. Default 2 minutes.
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.description.time_limit = limit;
        self
    }

    /// Permits the panics whose message contains this text.
    ///
    /// As in a real program, such a panic fails the attempt of a job, or ends a spawned task. In the function of
    /// a server or client, it ends the process, which then restarts.
    pub fn expect_panic(mut self, text: impl Into<String>) -> Self {
        self.description.expected_panics.push(text.into());
        self
    }

    /// States that at least one seed of a [`check`](crate::check) must [reach](Process::reached) this situation.
    pub fn sometimes(mut self, situation: impl Into<String>) -> Self {
        self.description.situations.push(situation.into());
        self
    }

    /// Replaces the random faults by a script. It begins when all processes run their functions.
    ///
    /// When it returns, all faults end, crashed machines restart, and the final check follows.
    pub fn script(mut self, script: impl FnOnce(&mut Script<'_>) + 'static) -> Self {
        self.script = Some(Box::new(script));
        self
    }
}

impl fmt::Debug for Application {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Application").finish_non_exhaustive()
    }
}

/// Returns an error from a [final check](Application::finally) unless a condition holds. The further
/// arguments are its message, as for [`format!`].
#[macro_export]
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        if !$condition {
            let message = ::std::format!($($message)+);
            let text = ::std::format!("{}:{}: {}", ::core::file!(), ::core::line!(), message);
            return ::core::result::Result::Err(text.into());
        }
    };
}
