//! Zeros in the log of a whole server. The simulated disk knows what it has synced, so it knows what they mean.

use std::time::Duration;

use hamok::embedding::Stored;
use hamok_server::Error;

use super::causes::Cause;
use super::checks::{DURABLE, STOPS};
use super::deployment::Deployment;
use super::spec::FolderId;
use super::workload::VALUES;
use crate::setup::Stream;

#[derive(Clone, Copy, Debug)]
enum Zeros {
    ZeroedSectors = 100,
    LostEarlySector = 101,
}

impl Deployment<'_> {
    /// No server starts from a log with zeroed sectors that synced appends follow. It tries copies of the folders.
    pub(super) fn check_zeroed_sectors(&mut self) {
        for _ in 0..COPIES {
            let n = self.any();
            let Some(folder) = self.machines[n].folder else { return };
            let Some(copy) = self.world.folders[folder.0].copy_with_zeroed_sectors(&mut self.rng)
            else {
                continue;
            };
            if !self.strikes(Zeros::ZeroedSectors) {
                continue;
            }

            self.note_action(&format!(
                "starts a copy of {} with zeroed sectors",
                self.machines[n].address
            ));
            self.world.folders.push(copy);
            let mut spec = self.spec_elsewhere(n).folder(FolderId(self.world.folders.len() - 1));
            spec.settings.rejoins_if_damaged = false;
            let pid = self.world.launch(spec);

            let result = self.world.started(pid);
            let text = format!(
                "zeroed sectors before synced appends are not refused as damage: {result:?}"
            );
            self.world.require(matches!(result, Err(Error::Damaged { .. })), DURABLE, text);
            self.world.end(pid, true);
        }
    }

    /// A power cut loses an early sector of the last appends, and keeps the later ones. SP requires that the server starts.
    pub(super) fn cut_power_in_long_write(&mut self) {
        let mut n = self.any();
        let Some(any) = self.running(n) else { return };
        let leads = |pid: &_| self.world.status(*pid).role == hamok::operating::Role::Leader;
        let writer = self.pids().into_iter().find(leads).unwrap_or(any);

        // The calls of one step share a write, but only on the leader. A record holds 1 MiB, so five large values need two.
        let calls = self.rng.between(2, 5);
        let mut extra_bytes = 0;
        if calls == 5 {
            extra_bytes = 250_000;
            n = (0..self.machines.len()).find(|n| self.running(*n) == Some(writer)).unwrap_or(n);
        }
        let (Some(pid), Some(folder)) = (self.running(n), self.machines[n].folder) else { return };

        let mut bytes = 0;
        for key in 0..calls {
            let size = extra_bytes + self.rng.magnitude(1_000, 100_000) as usize;
            bytes += size;
            let call = VALUES.set(key % 3, "x".repeat(size));
            self.world.spawn(writer, async |node| drop(node.call(call).await));
        }

        let end = self.world.now() + Duration::from_secs(1);
        self.world.run_for(Duration::ZERO);
        while self.world.folders[folder.0].unsynced_bytes() < bytes / 2 {
            if self.world.advance(end).is_none() {
                return;
            }
        }

        if self.strikes(Zeros::LostEarlySector) {
            if self.world.folders[folder.0].lose_early_sector() {
                self.note_action("loses an early sector of a long write");
            }
            self.causes.begin(Cause::Fault);
            self.world.cut_power(pid, Duration::ZERO);
            self.heal();
            self.check_recovery();
        }
    }

    /// A change of the term or a truncation gives a short write several records. That is rare, so this tries the past appends of each log.
    pub(super) fn check_past_power_cuts(&mut self) {
        let mut refusal = None;
        for folder in self.machines.iter().filter_map(|machine| machine.folder) {
            let mut budget = DECODED_BYTES;
            for log in self.world.folders[folder.0].past_power_cuts() {
                let Some(rest) = budget.checked_sub(log.len()) else { break };
                budget = rest;
                refusal = refusal.or(Stored::decode(&log).err());
            }
        }

        let text =
            format!("a power cut in an earlier append would have blocked a start: {refusal:?}");
        self.world.require(refusal.is_none(), STOPS, text);
    }

    fn strikes(&mut self, zeros: Zeros) -> bool {
        self.world.happens(Stream::ServerFault, zeros as u64, zeros)
    }
}

const COPIES: usize = 4;
/// Limits the work for each log.
const DECODED_BYTES: usize = 2 << 20;
