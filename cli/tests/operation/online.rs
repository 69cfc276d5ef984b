//! Backups of a group under load.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use std::{env, fs, thread};

use hamok::backup::{Image, Item};
use hamok::{Map, Queue, Transaction};
use hamok_tokio::admin::{AdminError, Backup, Client, inspect};

use crate::support::*;

const BLOBS: Map<u64, String> = Map::new("blobs");

/// Repeats `write` on another thread while `action` runs.
fn under_load<T>(write: impl Fn(u64) + Send, action: impl FnOnce() -> T) -> T {
    let is_done = &AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(move || {
            (0..100_000).take_while(|_| !is_done.load(Ordering::Relaxed)).for_each(write)
        });
        let result = action();
        is_done.store(true, Ordering::Relaxed);
        result
    })
}

fn items(image: &Image, name: &str) -> Vec<Item> {
    image.collections().filter(|it| it.name() == name).flat_map(|it| it.items()).collect()
}

#[test]
fn a_backup_under_load_equals_the_log_up_to_its_index() -> Result {
    let (root, seeds, nodes) = group::<3>()?;
    let path = |name: &str| root.path().join(name);
    let write = |number: u64| {
        let mut both = Transaction::new();
        both.add(Queue::<u64>::new("history").push(number));
        both.add(Map::<u64, u64>::new("latest").set(number % 5, number));
        nodes[0]
            .blocking_retry(both.commit())
            .expect("the group works")
            .expect("there is no condition");
    };
    let backups = under_load(write, || -> Result<Vec<Image>> {
        let mut backups = Vec::new();
        for round in 0..6 {
            let acknowledged = nodes[0].status().applied;
            let backup = match round {
                ..3 => block_on(block_on(Client::new(&seeds[round]))?.backup())?,
                3.. => block_on(nodes[round - 3].admin().backup())?,
            };
            // Every entry changes before the backup is written.
            let begun = nodes[0].status().applied.get();
            wait_until(|| nodes.iter().all(|node| node.status().applied.get() > begun + 10));
            assert!(backup.save(path("file"))?.outline.last.index >= acknowledged);
            backups.push(inspect(path("file"))?.image.ok_or("damaged")?);
        }
        Ok(backups)
    })?;
    stop(&nodes[0]);
    let log = items(&inspect(path("0"))?.image.ok_or("damaged")?, "history");
    for backup in backups {
        let history = &log[..log.partition_point(|item| item.index <= backup.last().index)];
        assert!(history.len() < log.len() && items(&backup, "history") == history);
        let mut latest = items(&backup, "latest");
        latest.sort_by_key(|item| item.index);
        let expected = &history[history.len().saturating_sub(5)..];
        assert!(
            latest
                .iter()
                .map(|it| (it.index, &it.value))
                .eq(expected.iter().map(|it| (it.index, &it.value)))
        );
    }
    Ok(())
}

#[test]
fn a_folder_is_saved_while_its_server_appends_and_replaces_the_log() -> Result {
    let (root, [address]) = (TempDir::new()?, addresses());
    let builder =
        server(&address, &[]).data_dir(root.path()).configure(|it| it.max_log_entries = 20);
    let node = builder.blocking_start()?;
    let write = |number: u64| drop(node.blocking_retry(BLOBS.set(number % 8, "x".repeat(3000))));
    write(0);
    under_load(write, || {
        for round in 0..200 {
            let (before, backup) = (node.status(), Backup::of_folder(root.path())?);
            if round % 50 == 0 {
                wait_until(|| {
                    node.status().counters.snapshots_taken > before.counters.snapshots_taken + 2
                });
            }
            assert!(backup.write_to(std::io::sink())?.outline.last.index >= before.durable);
        }
        Ok(())
    })
}

/// `HAMOK_BACKUP_MIB=1024 cargo test -p hamok-cli --test operation memory -- --nocapture` measures a large state.
#[test]
fn a_backup_needs_little_memory() -> Result {
    const NAME: &str = "online::a_backup_needs_little_memory";
    if !env::args().any(|argument| argument == NAME) {
        // Other tests would count, too.
        let ran = run(Command::new(env::current_exe()?).args([NAME, "--nocapture"]));
        print!("{}", ran.ends(0, "1 passed").output);
        return Ok(());
    }
    let mib: u64 = env::var("HAMOK_BACKUP_MIB").map_or(Ok(64), |it| it.parse())?;
    let (root, [address]) = (TempDir::new()?, addresses());
    // Snapshots would free memory, in which a copy could hide.
    let builder = server(&address, &[])
        .configure(|it| (it.max_log_bytes, it.max_log_entries) = (1 << 40, 1 << 40));
    let (node, value) = (builder.data_dir(root.path()).blocking_start()?, "x".repeat(1024));
    for part in 0..2 * mib {
        node.blocking_retry(BLOBS.set_all((0..512).map(|it| (part * 512 + it, &value))))?;
    }
    let client = block_on(Client::new(&address))?;
    let write = |number| {
        node.blocking_retry(BLOBS.set(number * 7919 % (mib << 10), &value)).expect("it runs");
        thread::sleep(std::time::Duration::from_millis(10));
    };
    for is_online in [true, false] {
        let (before, begun) = (memory_kib("VmRSS:")?, Instant::now());
        let backup =
            if is_online { block_on(client.backup()) } else { Backup::of_folder(root.path()) }?;
        let saved = under_load(write, || backup.save(root.path().join("file")))?.outline;
        let (on_top, time) = (memory_kib("VmHWM:")?.saturating_sub(before) >> 10, begun.elapsed());
        let writes = node.status().applied.get() - saved.last.index.get();
        println!(
            "online {is_online}: {} bytes in {time:?}, {writes} writes, {on_top} MiB on top",
            saved.valid_bytes
        );
        assert!(saved.valid_bytes > mib << 20 && on_top <= (mib / 2).min(200));
    }

    // This much does not fit into the buffers of a connection.
    let backup = block_on(client.backup())?;
    stop(&node);
    let error = backup.save(root.path().join("cut")).expect_err("the server has stopped");
    assert!(matches!(error, AdminError::Connection { .. }));
    assert!(error.to_string().contains("has stopped, or closed the connection during"), "{error}");
    assert!(!root.path().join("cut").exists());
    Ok(())
}

/// Writes each entry four times, and prints the bytes per entry for `docs/capacity.md`. Other tests add
/// to the memory, so run it alone.
#[test]
fn capacity() -> Result {
    let entries: u64 = std::env::var("HAMOK_ENTRIES").map_or(Ok(5_000), |it| it.parse())?;
    let root = TempDir::new()?;
    let (node, _) = alone(root.path())?;
    let (before, mut disk) = (memory_kib("VmRSS:")?, 0);
    for round in 0..4 {
        // With its key and its length, a value has 100 bytes.
        let value = round.to_string().repeat(96);
        for first in (0..entries).step_by(100) {
            node.blocking_retry(BLOBS.set_all((first..first + 100).map(|key| (key, &value))))?;
            let files = fs::read_dir(&root)?.flatten().flat_map(|file| file.metadata());
            disk = files.map(|file| file.len()).sum::<u64>().max(disk);
        }
        let memory = memory_kib("VmHWM:")?.saturating_sub(before) << 10;
        println!("round {round}: peak memory {}, peak disk {}", memory / entries, disk / entries);
    }
    let saved = block_on(node.admin().backup())?.write_to(std::io::sink())?;
    let backup = saved.outline.valid_bytes / entries;
    println!("backup {backup}");
    assert!((100..120).contains(&backup));
    Ok(())
}

fn memory_kib(field: &str) -> Result<u64> {
    let status = fs::read_to_string("/proc/self/status")?;
    Ok(status.split_whitespace().skip_while(|word| *word != field).nth(1).ok_or(field)?.parse()?)
}
