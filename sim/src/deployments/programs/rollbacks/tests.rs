//! The application reaches its situations, with each pair of codecs.

use super::program::Codecs;
use super::{TIME, application};

#[test]
fn a_rollback_reaches_its_situations_and_reads_only_what_was_written() {
    let pairs = [(false, false, 12), (false, true, 2), (true, false, 2), (true, true, 2)];
    for (is_old_postcard, is_new_postcard, seeds) in pairs {
        let codecs = Codecs { is_old_postcard, is_new_postcard };
        crate::check_with(0..seeds, |run| run.time(TIME), || application(codecs));
    }
}
