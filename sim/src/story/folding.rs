//! Folds the lines of loops, such as those of a heartbeat.

use std::mem::discriminant;

use super::line::Line;

/// Folds the lines of one piece of work.
pub(super) fn fold(all: &mut [Line], work: &[usize]) {
    let mut series: Vec<Vec<usize>> = Vec::new();
    for &position in work {
        let mut recent = series.iter_mut().rev().take(LONGEST_LOOP);
        match recent.find(|known| is_similar(&all[known[0]], &all[position])) {
            Some(known) => known.push(position),
            None => series.push(vec![position]),
        }
    }

    for similar in series {
        let distinct = fold_equal(all, &similar);
        if let [first, middle @ .., _last] = &distinct[..] {
            all[*first].similar = middle.len();
            for &position in middle {
                all[position].is_routine = true;
            }
        }
        for &position in &similar[1..] {
            all[position].is_repetition = true;
        }
    }
}

/// Folds each line that adds nothing into the one before it. Returns the others.
fn fold_equal(all: &mut [Line], similar: &[usize]) -> Vec<usize> {
    let mut distinct: Vec<usize> = Vec::new();
    for &position in similar {
        let line = &all[position];
        let is_equal = |first: &usize| {
            !line.is_write() && all[*first].text == line.text && all[*first].result == line.result
        };
        if let Some(first) = distinct.last().copied().filter(is_equal) {
            let at = line.at;
            all[first].repeats.push(at);
            all[position].folded_into = Some(first);
        } else {
            distinct.push(position);
        }
    }
    distinct
}

/// Returns whether two lines differ at most in their values.
fn is_similar(one: &Line, other: &Line) -> bool {
    discriminant(&one.kind) == discriminant(&other.kind)
        && one.keys == other.keys
        && (!one.keys.is_empty() || one.text == other.text)
        && one.is_write() == other.is_write()
        && one.suspicion == other.suspicion
        && one.remarks == other.remarks
}

/// The most different lines of a loop.
const LONGEST_LOOP: usize = 8;
