//! Servers that start from copies of one data folder.

use hamok_tokio::{Lock, ProblemKind, Ticks};

use crate::support::*;

const REPORT: Lock<u64> = Lock::new("report");

#[tokio::test]
async fn a_copy_is_refused_and_the_original_keeps_its_lock() {
    let (seeds, folders) = (addresses::<3>(), [(); 3].map(|()| folder()));
    let builder = |n: usize| server(&seeds[n], &seeds).data_dir(folders[n].path());
    let patient = |n| builder(n).configure(|config| config.lock_timeout = Ticks::new(10_000));
    let nodes = group((0..3).map(patient)).await;
    let lock = within("it is free", nodes[0].lock(&REPORT, 1)).await.expect("granted");
    let copy = copy_of(&folders[0]);
    let cloned_machine = server(&seeds[0], &seeds).listen(address());
    for builder in [server(&address(), &seeds), server(&address(), &[]), cloned_machine] {
        let error = builder.data_dir(copy.path()).start().await.expect_err("it is a copy");
        let original = format!("process {} at {}", std::process::id(), seeds[0]);
        assert!(error.to_string().contains(&original), "{error}");
    }
    write(&nodes[0], 1).await;
    wait_until("the lock is confirmed", || lock.fence().is_some()).await;
}

#[tokio::test]
async fn one_of_several_copies_that_start_together_runs() {
    let (seeds, image) = (addresses::<3>(), folder());
    stop(&start_ready(server(&address(), &[]).data_dir(image.path())).await).await;
    let copies = [(); 3].map(|()| copy_of(&image));
    let start = |n: usize| server(&seeds[n], &seeds).data_dir(copies[n].path()).start();
    let results = <[_; 3]>::from(tokio::join!(start(0), start(1), start(2)));
    assert_eq!(results.iter().filter(|result| result.is_ok()).count(), 1);
}

#[tokio::test]
async fn members_refuse_a_copy_that_reached_nobody_at_its_start() {
    let (listen, folders) = (addresses::<3>(), [(); 3].map(|()| folder()));
    let links: Vec<Targets> = listen.chunks(1).map(Targets::new).collect();
    let seeds = [links[0].balance().await, links[1].balance().await, links[2].balance().await];
    let builder =
        |n: usize| server(&seeds[n], &seeds).listen(&listen[n]).data_dir(folders[n].path());
    let nodes = group((0..3).map(builder)).await;

    links.iter().for_each(|link| link.set(&[]));
    let data = copy_of(&folders[0]);
    let copy = start(server(&address(), &seeds).data_dir(data.path())).await;
    links.iter().zip(listen.chunks(1)).for_each(|(link, target)| link.set(target));
    assert!(refusal(&copy, ProblemKind::CopiedData).await.contains(&seeds[0]));
    wait_until("a member refuses it", || is_logged("already runs as the same member")).await;
    write(&nodes[0], 1).await;
    assert_eq!(copy.status().counters.envelopes_received, 0);
}

#[tokio::test]
async fn servers_that_were_all_restored_from_one_copy_report_it() {
    let (seeds, folders, nodes) = three_with_disks().await;
    for node in nodes {
        kill(node).await;
    }
    let copies = [(); 3].map(|()| copy_of(&folders[1]));
    let builder = |n: usize| server(&seeds[n], &seeds).data_dir(copies[n].path());
    let first = start(builder(0)).await;
    for n in [1, 2] {
        builder(n).start().await.expect_err("it is a copy");
    }
    let text = refusal(&first, ProblemKind::MajorityLost).await;
    assert!(text.contains("copies") && text.contains("recover("), "{text}");
}
