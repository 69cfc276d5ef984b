//! The page that shows a run, in headless Chromium.

mod browser;

use std::fs;
use std::path::Path;
use std::time::Duration;

use browser::{Browser, IS_INSTALLED};
use hamok::Map;
use hamok_sim::reports::Picture;
use hamok_sim::workloads::{Checker, Clients, Cluster, Invariant, Step};
use hamok_sim::{Application, Profile, Report, SimTime, Simulation, Violation};

/// Objects to the thirtieth log entry.
struct Objector;

impl Checker for Objector {
    fn invariant(&self) -> Invariant {
        Invariant::new("XX", "no node applies thirty entries")
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        match step.after.applied.get() {
            ..30 => Ok(()),
            _ => Err(self.invariant().violated(Some(step.node), "entry 30 is applied")),
        }
    }
}

/// Opens the page of a run that violates a rule. Each test needs another name. Returns `None` if the
/// test is skipped.
fn open(name: &str) -> Option<Browser> {
    let run = Simulation::new(1).profile(Profile::Calm).time(SimTime::from_secs(20));
    let report = run.record_steps().run_checked(&mut Clients::new(), vec![Box::new(Objector)]);
    open_report(name, &report, 1_000_000)
}

fn open_report(name: &str, report: &Report, most_bytes: usize) -> Option<Browser> {
    if !*IS_INSTALLED {
        return None;
    }
    let html = Picture { report, command: "repeat it" }.html();
    assert!(html.len() < most_bytes, "{} bytes", html.len());
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::create_dir_all(&folder).expect("the folder can be written");
    let page = folder.join("page.html");
    fs::write(&page, html).expect("the folder can be written");
    Some(Browser::open(&page, &folder))
}

/// Returns the number of elements that match a selector.
fn count(browser: &mut Browser, selector: &str) -> u64 {
    let count = browser.evaluate(&format!("document.querySelectorAll(`{selector}`).length"));
    count.as_u64().expect("it is a number")
}

fn text(browser: &mut Browser, selector: &str) -> String {
    let text = browser.evaluate(&format!("document.querySelector(`{selector}`).innerText"));
    text.as_str().expect("it is text").to_owned()
}

#[test]
fn it_shows_the_violated_rule_without_errors_and_without_network() {
    let Some(mut browser) = open("rule") else { return };
    assert!(text(&mut browser, "header").contains("no node applies thirty entries"));
    assert!(
        text(&mut browser, "[aria-selected=true] ~ [data-topic=violation]").contains("entry 30")
    );
    assert_eq!(browser.evaluate("performance.getEntriesByType('resource').length"), 0);
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[test]
fn the_overview_shows_the_whole_run_and_selects_a_moment() {
    let Some(mut browser) = open("overview") else { return };
    assert_eq!(count(&mut browser, "#overview [data-role=leader]"), 1);
    assert!(count(&mut browser, "#overview .done") > 3);
    browser.evaluate("overview.dispatchEvent(new MouseEvent('click', { clientX: 70 }))");
    assert_eq!(count(&mut browser, "#state [data-role=leader]"), 0);
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[cfg(feature = "command")]
#[test]
fn the_first_run_of_the_readme_opens_on_its_faults_and_elections() {
    if !*IS_INSTALLED {
        return;
    }
    let page = crate::command::scratch("first-run/page.html");
    let folder = page.parent().expect("it is in a folder");
    fs::create_dir_all(folder).expect("the folder can be written");
    let mut command = crate::command::hamok_sim(crate::command::first_run());
    command.args(["--time", "10s", "--html"]).arg(&page);
    assert!(
        command
            .env_remove("DISPLAY")
            .env_remove("WAYLAND_DISPLAY")
            .output()
            .unwrap()
            .status
            .success()
    );

    let mut browser = Browser::open(&page, folder);
    assert!(
        text(&mut browser, "header")
            .contains("acknowledged writes are in the data of every server")
    );
    assert!(text(&mut browser, "#lines").contains("is elected as the leader"));
    assert_eq!(count(&mut browser, ".line[data-topic=disks], .line[data-topic=replication]"), 0);
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[test]
fn the_slider_moves_the_state() {
    let Some(mut browser) = open("slider") else { return };
    assert_eq!(count(&mut browser, "#state [data-role=leader]"), 1);
    browser.evaluate("document.getElementById('slider').focus()");
    browser.press("Home");
    assert_eq!(count(&mut browser, "#state [data-role=leader]"), 0);
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[test]
fn filters_hide_events() {
    let Some(mut browser) = open("filters") else { return };
    for (filter, hidden) in [
        ("#topics [name=replication]", "[data-topic=replication]"),
        ("#places [name=n2]", "[data-place=n2]"),
        ("#only-causes input", ".dimmed"),
    ] {
        let lines = format!(".line{hidden}");
        assert!(count(&mut browser, &lines) > 0, "{hidden}");
        browser.evaluate(&format!("document.querySelector('{filter}').click()"));
        assert_eq!(count(&mut browser, &lines), 0, "{hidden}");
    }
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[test]
fn the_selected_event_is_drawn_at_once_when_the_diagram_grows() {
    let Some(mut browser) = open("growth") else { return };
    // In one script, so that the browser draws no frame between the clicks and the check.
    let is_drawn = browser.evaluate(
        "const box = document.querySelector('#only-causes input');
        box.click();
        box.click();
        document.querySelector('.line[data-topic=violation]') !== null",
    );
    assert_eq!(is_drawn, true);
}

#[test]
fn only_the_changes_of_a_key_can_be_shown() {
    let Some(mut browser) = open("key") else { return };
    assert!(count(&mut browser, ".line[data-topic='changes of state']") > 0);
    // Some keys are only read.
    browser.evaluate(
        "{ const key = document.getElementById('key');
        do {
            key.selectedIndex += 1;
            key.dispatchEvent(new Event('change'));
        } while (!document.querySelector(`.line[data-topic='changes of data']`)
            && key.selectedIndex < key.options.length - 1); }",
    );
    assert_eq!(count(&mut browser, ".line[data-topic='changes of state']"), 0);
    assert!(count(&mut browser, ".line[data-topic='changes of data']") > 0);
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[test]
fn the_collections_of_an_application_follow_the_selected_call() {
    const POINTS: Map<String, i64> = Map::new("points");
    let application = Application::new(async |node| {
        while node.retry(POINTS.add("ada", 1234)).await != Ok(Some(2468)) {}
        panic!("too many points");
    });
    let report = Simulation::new(1).nodes(1).record_steps().test(application.script(|_| {}));

    let Some(mut browser) = open_report("collections", &report, 1_000_000) else { return };
    assert!(text(&mut browser, "#lines").contains(r#"points.add("ada", 1234) → 2468"#));
    assert_eq!(count(&mut browser, ".line[data-topic=disks]"), 0);
    assert_eq!(text(&mut browser, "#collections .changed"), "2468");
    browser.evaluate("document.getElementById('previous').click()");
    assert_eq!(text(&mut browser, "#collections .changed"), "1234");
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}

#[test]
fn the_page_of_a_long_run_keeps_the_start_of_its_story() {
    const POINTS: Map<u64, i64> = Map::new("points");
    let application = Application::new(async |node| _ = node.retry(POINTS.add(4, 10)).await)
        .in_lobby()
        .time_limit(Duration::from_secs(300))
        .finally(async |_| Err("it never holds".into()));
    let report = Simulation::new(3).nodes(5).record_steps().test(application);

    let Some(mut browser) = open_report("long", &report, 3_000_000) else { return };
    assert!(text(&mut browser, "#facts").contains("only some steps"));
    assert_eq!(count(&mut browser, "#state [data-role=leader]"), 1);
    browser.evaluate("document.getElementById('diagram').focus()");
    browser.press("Home");
    assert!(text(&mut browser, "#lines").contains("points.add(4, 10)"));
    browser.evaluate("document.querySelector('#topics [name=replication]').click()");
    assert!(browser.errors.is_empty(), "{:?}", browser.errors);
}
