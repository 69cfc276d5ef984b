//! The side of the lines in the order of calls, which `calls/order.rs` explains.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};

use hamok::internal::update_parts::{Footprint, Keys};

use super::lines::{Line, Listed, Updates};
use crate::calls::pending::Obstacle;
use crate::support::watch::locked;

/// The updates of a line up to a number. The line counts it while it exists, and gives up if they make no progress.
struct Awaited {
    line: Arc<Line>,
    through: u64,
}

impl Updates {
    pub(crate) fn has_lines(&self) -> bool {
        !locked(&self.listed).lines.is_empty()
    }

    /// Returns the updates up to a number that have a key in common with a call.
    pub(crate) fn obstacles(
        &self,
        footprint: &Footprint<'_>,
        through: u64,
    ) -> Vec<Box<dyn Obstacle>> {
        let listed = locked(&self.listed);
        let mut lines = Vec::new();
        match footprint {
            Footprint::Everything => lines.extend(listed.lines.values().cloned()),
            Footprint::Keys(used) => {
                for (name, keys) in used {
                    listed.find_lines(name, *keys, &mut lines);
                }
            }
        }
        drop(listed);

        let awaited = lines.into_iter().filter_map(|line| Awaited::of(line, through));
        awaited.map(|it| Box::new(it) as Box<dyn Obstacle>).collect()
    }

    /// Returns whether an awaited update has ended since the last call.
    pub(crate) fn take_progress(&self) -> bool {
        self.order.has_progress.swap(false, Relaxed)
    }

    pub(crate) fn count_command(&self) {
        self.order.commands.fetch_add(1, Relaxed);
    }

    pub(crate) fn last_number(&self) -> u64 {
        self.order.last_number.load(SeqCst)
    }

    pub(crate) fn has_barrier(&self) -> bool {
        self.order.barrier() != u64::MAX
    }

    /// Puts the barrier behind the last update, at the latest, and returns the number of that update.
    pub(crate) fn hold_later_updates(&self) -> u64 {
        // Otherwise another thread could begin an update in between. The barrier would then hide it from its line after its
        // commit was sent, and it would later run again.
        let _no_update_joins = locked(&self.listed);
        let last = self.last_number();
        self.order.barrier.fetch_min(last, SeqCst);
        last
    }

    pub(crate) fn set_barrier(&self, barrier: Option<u64>) {
        self.order.barrier.store(barrier.unwrap_or(u64::MAX), SeqCst);
    }

    /// Returns whether the first update of a line is behind the barrier. If so, the line is woken when that has changed.
    pub(super) fn awaits_barrier(&self, line: &Arc<Line>) -> bool {
        let first = line.queue.get().updates.keys().next().copied();
        let Some(first) = first.filter(|first| *first > self.order.barrier()) else { return false };
        locked(&self.listed).behind_barrier.insert(first, Arc::clone(line));
        true
    }

    pub(crate) fn wake_lines_before_barrier(&self) {
        let barrier = self.order.barrier();
        let next = || locked(&self.listed).behind_barrier.pop_first_if(|first| *first <= barrier);
        while let Some((_, line)) = next() {
            line.queue.wake();
        }
    }
}

impl Listed {
    fn find_lines(&self, name: &str, keys: Keys<'_>, found: &mut Vec<Arc<Line>>) {
        // All fields of a record share one line, whose key is empty.
        let mut start = (name.to_owned(), Vec::new());
        if let Some(line) = self.lines.get(&start) {
            let is_used = line.queue.get().fields.iter().any(|field| keys.contain(field));
            found.extend(is_used.then(|| Arc::clone(line)));
        }

        let (Keys::One(first) | Keys::WithPrefix(first)) = keys;
        start.1.extend_from_slice(first);
        let lines =
            self.lines.range(start..).take_while(|((of, key), _)| of == name && keys.contain(key));
        found.extend(lines.map(|(_, line)| Arc::clone(line)));
    }
}

impl Awaited {
    /// Returns `None` if the line has no such update.
    fn of(line: Arc<Line>, through: u64) -> Option<Self> {
        let mut queue = line.queue.get();
        let through = *queue.updates.range(..=through).next_back()?.0;
        *queue.awaited.entry(through).or_default() += 1;
        drop(queue);

        line.queue.wake();
        Some(Self { line, through })
    }
}

impl Obstacle for Awaited {
    fn has_ended(&self) -> bool {
        self.line.queue.get().updates.keys().next().is_none_or(|first| *first > self.through)
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        self.line.queue.update(|queue| {
            let calls = queue.awaited.get_mut(&self.through).expect("it was counted");
            *calls -= 1;
            if *calls == 0 {
                queue.awaited.remove(&self.through);
            }
        });
    }
}
