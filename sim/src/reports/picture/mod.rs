//! What happened in a run, as a web page and as text.
//!
//! `page.html` is the template of the page. Its style and its script are files beside it. [`data`]
//! and [`overview`] contain what the script shows, and [`causes`] selects the events that lead to a violation.
//!
//! The script consists of `model.js` for the data, `diagram.js` for the lanes, `panels.js` for what is around them,
//! `collections.js` for the contents at one moment, and `controls.js`. `text.rs` prints a run as text.

mod causes;
mod data;
mod overview;
mod text;

use std::fmt;

use causes::Causes;

use crate::recording::Recording;
use crate::simulation::Report;

/// Shows what happened in a [recorded](crate::Simulation::record_steps) run: its nodes, clients and
/// messages. After a violation, it marks the events that lead to it.
///
/// [`html`](Picture::html) returns a web page. The text contains the same.
///
/// # The page
///
/// The top of the page shows the whole run: leaders, faults and the latency of calls. Click a moment there to see its
/// events. Below, each node and each client has a lane. Bands show the roles of the nodes, arrows are messages, and
/// crossed arrows are lost messages. Events that led to a violation are bright, and others are dimmed. The filters and
/// the legend are above the picture.
///
/// The picture of whole servers also has their notices, and three kinds of lanes:
///
/// - `n1` is a node, whose first row states its random id. A copy of a node shares the lane of its original.
/// - `a1` has the recorded calls of the application in the process of `n1`.
/// - `cl0` has the recorded calls, the connections and the faults of client 0.
///
/// Arrows between nodes are envelopes, not the bytes of connections. The frames of clients are not drawn. If a
/// violation names no call, log entry or term, the bright events are the notices and the faults before it.
///
/// # Example
///
/// ```
/// use hamok_sim::reports::Picture;
/// use hamok_sim::{Profile, SimTime, Simulation};
///
/// let short = Simulation::new(42).profile(Profile::Calm).time(SimTime::from_secs(5));
/// let (report, _) = short.record_steps().run_clients();
/// let picture = Picture { report: &report, command: "hamok-sim run --seed 42" };
/// assert!(picture.html().starts_with("<!doctype html>"));
/// assert!(picture.to_string().contains("RequestVote"));
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Picture<'a> {
    /// The result of the run.
    pub report: &'a Report,
    /// The command that repeats the run.
    pub command: &'a str,
}

impl Picture<'_> {
    /// Returns a web page. It is one file that needs no network.
    #[must_use]
    pub fn html(&self) -> String {
        let recording = &self.report.recording;
        let is_long_story = recording.story.is_some() && recording.rows.len() > data::MOST_ROWS;
        let thinned = is_long_story.then(|| recording.thinned(data::MOST_ROWS / 2));
        let recording = thinned.as_ref().unwrap_or(recording);

        // In a script element, only `<` can end the data. JSON contains it only within strings.
        let data = data::of(self.report, recording, self.command, self.causes(recording).as_ref())
            .to_string()
            .replace('<', "\\u003c");
        let script = [MODEL, DIAGRAM, OVERVIEW, PANELS, COLLECTIONS, CONTROLS].concat();
        // The data comes last, because it may contain the other marks.
        let page = TEMPLATE.replace("/* style */", STYLE).replace("/* script */", &script);
        page.replacen("/* data */", &data, 1)
    }

    fn causes(&self, recording: &Recording) -> Option<Causes> {
        let Report { verdict, has_chosen_events, .. } = self.report;
        verdict.violation().map(|it| Causes::of(recording, it, *has_chosen_events))
    }
}

impl fmt::Display for Picture<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { verdict, recording, .. } = self.report;
        if let Some(story) = &recording.story {
            if let Some((violation, summary)) = verdict.violation().zip(recording.summary()) {
                writeln!(f, "{}\n\nSTORY: {summary}", violation.text)?;
            }
            writeln!(f, "WHOLE STORY\n{}\nSTEPS OF THE NODES", story.whole)?;
        }
        text::write(f, recording, self.causes(recording).as_ref())
    }
}

const TEMPLATE: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");
const MODEL: &str = include_str!("model.js");
const DIAGRAM: &str = include_str!("diagram.js");
const OVERVIEW: &str = include_str!("overview.js");
const PANELS: &str = include_str!("panels.js");
const COLLECTIONS: &str = include_str!("collections.js");
const CONTROLS: &str = include_str!("controls.js");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::Invariant;
    use crate::simulation::{RunVerdict, Simulation};

    #[test]
    fn text_cannot_end_the_data() {
        let simulation = Simulation::new(1).nodes(1).time(crate::setup::SimTime::from_secs(2));
        let (mut report, _) = simulation.record_steps().run_clients();
        let rule = Invariant::new("XX", "</script><script>alert(1)</script>");
        report.verdict = RunVerdict::Violated(rule.violated(None, "<!-- /* data */"));
        let page = Picture { report: &report, command: "x" }.html();
        assert_eq!(page.matches("</script>").count(), TEMPLATE.matches("</script>").count());
        let (_, data) = page.split_once(r#"id="data">"#).expect("the page contains data");
        let (data, _) = data.split_once("</script>").expect("the data has an end");
        let data: serde_json::Value = serde_json::from_str(data).expect("it is JSON");
        assert_eq!(data["violation"]["rule"], rule.name);
    }
}
