//! The code and the settings of an application, as data.

use std::error::Error;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use hamok::clients::Rights;
use hamok_server::Settings;

use super::process::Process;
use crate::world::ExternalStore;

/// An async function of the application.
pub(super) type Function<T> = Rc<dyn Fn(Process) -> LocalBoxFuture<'static, T>>;
pub(super) type CheckResult = Result<(), Box<dyn Error>>;
type Configure = Rc<dyn Fn(&mut Settings)>;

/// What a test has stated, apart from its script.
pub(super) struct Description {
    pub(super) first: Release,
    /// What an upgrade replaces.
    pub(super) second: Release,
    pub(super) clients: usize,
    pub(super) is_lobby: bool,
    pub(super) has_stress: bool,
    /// The world takes it when the run begins.
    pub(super) store: ExternalStore,
    pub(super) has_store_outages: bool,
    pub(super) final_checks: Vec<Function<CheckResult>>,
    pub(super) time_limit: Duration,
    pub(super) expected_panics: Vec<String>,
    pub(super) situations: Vec<String>,
}

/// One version of the application.
#[derive(Clone, Default)]
pub(super) struct Release {
    pub(super) server: Option<Function<()>>,
    pub(super) client: Option<Function<()>>,
    pub(super) settings: Option<Configure>,
    pub(super) rights: Option<Rc<dyn Fn(usize) -> Rights>>,
}

impl Description {
    pub(super) fn release(&self, is_upgraded: bool) -> Release {
        let first = self.first.clone();
        if !is_upgraded {
            return first;
        }

        let second = self.second.clone();
        Release {
            server: second.server.or(first.server),
            client: second.client.or(first.client),
            settings: second.settings.or(first.settings),
            rights: second.rights.or(first.rights),
        }
    }

    /// Returns whether the second release changes the servers, or the clients.
    pub(super) fn upgrades(&self, is_server: bool) -> bool {
        let Release { server, client, settings, rights } = &self.second;
        if is_server {
            server.is_some() || settings.is_some() || rights.is_some()
        } else {
            client.is_some()
        }
    }
}

pub(super) fn boxed<T>(function: impl AsyncFn(Process) -> T + 'static) -> Function<T> {
    let function = Rc::new(function);
    Rc::new(move |process| {
        let function = Rc::clone(&function);
        Box::pin(async move { function(process).await })
    })
}
