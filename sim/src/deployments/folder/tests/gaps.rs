//! Power cuts that leave a gap in the last appends of a log.

use hamok::backup::FileReader;

use super::*;

impl Machine {
    /// Cuts the power during syncs until the log has a gap before other bytes. Returns the bytes from its last valid frame on.
    fn leave_gap(&mut self) -> Vec<u8> {
        for _ in 0..100 {
            let mut process = self.start();
            while !process.is_ready || self.folder.unsynced_bytes() < 600 {
                self.advance(&mut process).expect("it runs");
            }
            self.folder.power_cut();

            let log = self.folder.bytes(File::Log).expect("it has a log");
            let mut reader = FileReader::without_data();
            reader.push(log).expect("a gap is no damage");
            if reader.outline().has_gap && log.last() != Some(&0) {
                return log[reader.outline().valid_bytes as usize..].to_vec();
            }
        }
        panic!("no power cut has left a gap");
    }

    fn copies(&self) -> Vec<u8> {
        self.folder.bytes(File::DamagedLog).unwrap_or_default().to_vec()
    }
}

#[test]
fn a_server_starts_after_gaps_and_keeps_a_copy_of_each() {
    let mut machine = machine_with_long_log();
    let mut kept = b"an earlier damaged log".to_vec();
    machine.folder.replace(File::DamagedLog, Some(kept.clone()));

    for _ in 0..5 {
        let cut = machine.leave_gap();
        let earlier = machine.copies();
        assert!(earlier.starts_with(&kept));

        kept = [earlier, cut].concat();
        machine.write(1).expect("it starts with all acknowledged keys");
        machine.folder.power_cut();
        assert_eq!(machine.copies(), kept);
    }
}

#[test]
fn no_power_cut_during_a_start_loses_the_bytes_after_a_gap() {
    for is_read_only in [false, true] {
        let mut machine = machine_with_long_log();
        let cut = machine.leave_gap();
        // An earlier attempt may have left a copy.
        machine.folder.replace(File::DamagedLog, None);

        for operations in 0..OPERATIONS {
            let mut fork = machine.fork();
            fork.folder.files.faults.is_read_only = is_read_only;
            fork.run(operations).expect("it runs");
            fork.folder.power_cut();

            fork.folder.files.faults.is_read_only = false;
            fork.write(1).expect("it starts after the power cut");
            let kept = fork.folder.bytes(File::DamagedLog).expect("it has a copy");
            assert!(kept.windows(cut.len()).any(|bytes| bytes == cut), "{operations}");
        }
    }
}

#[test]
fn a_gap_remains_while_the_disk_has_no_space_for_its_copy() {
    let mut machine = machine_with_long_log();
    let cut = machine.leave_gap();
    let earlier = machine.copies();
    let before = machine.folder.bytes(File::Log).map(<[u8]>::to_vec);

    machine.folder.set_free_bytes(Some(10));
    let failed = machine.run(u64::MAX).expect_err("the copy does not fit");
    assert!(failed.to_string().contains("after its gap to log.damaged"), "{failed}");
    assert_eq!(machine.folder.bytes(File::Log), before.as_deref());

    machine.folder.set_free_bytes(None);
    machine.write(1).expect("it starts");
    assert_eq!(machine.copies(), [earlier, cut].concat());
}

#[test]
fn a_lost_sector_of_confirmed_appends_is_refused() {
    let mut machine = machine_with_long_log();
    machine.write(60).expect("it runs");
    let confirmed = machine.log_bytes();
    machine.write(10).expect("it runs");

    assert!(confirmed > 8 * 512, "{confirmed}");
    for sector in 0..confirmed / 512 {
        let mut log = machine.folder.bytes(File::Log).expect("it has a log").to_vec();
        log[sector * 512..][..512].fill(0);

        let mut fork = machine.fork();
        fork.folder.replace(File::Log, Some(log));
        assert!(matches!(fork.write(1), Err(Error::Damaged { .. })), "{sector}");
    }
}
