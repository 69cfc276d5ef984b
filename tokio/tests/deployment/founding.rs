//! One deployment becomes one group.

use hamok_tokio::ProblemKind;

use crate::support::*;

#[tokio::test]
async fn a_seed_for_several_servers_requires_their_number() {
    let (balanced, named) = (addresses::<3>(), addresses::<3>());
    let service = [Targets::new(&balanced).balance().await];
    let mut nodes = start_all(balanced.iter().map(|pod| server(pod, &service))).await;
    // The name of each of these has only its own address so far.
    for pod in named.chunks(1) {
        nodes.push(start(Targets::new(pod).as_name(server(&pod[0], &[]))).await);
    }
    for node in &nodes {
        assert!(refusal(node, ProblemKind::UnknownSize).await.contains("max_servers"));
        assert_eq!(node.status().group, None);
    }
}

#[tokio::test]
async fn servers_behind_a_load_balancer_found_one_group() {
    let pods = addresses::<5>();
    let service = [Targets::new(&pods).balance().await];
    let nodes = group(pods.iter().map(|pod| server(pod, &service).max_servers(5))).await;
    // Joining needs no number.
    assert_eq!(keys(&start_ready(server(&address(), &service)).await), 1);
    drop(nodes);
}

#[tokio::test]
async fn more_than_half_of_the_servers_found_a_group() {
    for (running, most) in [(1, 1), (3, 4)] {
        let pods = &addresses::<3>()[..running];
        let name = Targets::new(pods);
        group(pods.iter().map(|pod| name.as_name(server(pod, &[])).max_servers(most))).await;
    }
}

#[tokio::test]
async fn half_of_the_servers_do_not_found_a_group() {
    let pods = addresses::<4>();
    let halves = [Targets::new(&pods[..2]), Targets::new(&pods[2..])];
    let builder = |n: usize| halves[n / 2].as_name(server(&pods[n], &[])).max_servers(4);
    let nodes = start_all((0..4).map(builder)).await;
    for node in &nodes {
        wait_until("it has found its half", || {
            node.status()
                .problem
                .is_some_and(|it| it.to_string().contains("2 found, and a new group needs 3"))
        })
        .await;
    }
    halves[0].set(&pods);
    for node in &nodes {
        ready(node).await;
        assert_eq!(node.status().group, nodes[0].status().group);
    }
}

#[tokio::test]
async fn servers_that_only_list_each_other_found_one_group() {
    let all = addresses::<3>();
    group((0..3).map(|n| server(&all[n], &[all[(n + 1) % 3].clone()]))).await;
}

#[tokio::test]
async fn new_servers_join_one_that_ran_alone() {
    let (seeds, data) = (addresses::<3>(), folder());
    let alone = start_ready(server(&seeds[0], &[]).data_dir(data.path())).await;
    write(&alone, 7).await;
    stop(&alone).await;
    let corrected = server(&seeds[0], &seeds).data_dir(data.path());
    let nodes = group([server(&seeds[1], &seeds), server(&seeds[2], &seeds), corrected]).await;
    assert_eq!(keys(&nodes[1]), 2);
}

#[tokio::test]
async fn a_server_that_ran_alone_reports_the_group_of_its_seeds() {
    let (seeds, data) = (addresses::<3>(), folder());
    stop(&start_ready(server(&seeds[0], &[]).data_dir(data.path())).await).await;
    let others = group(seeds[1..].iter().map(|seed| server(seed, &seeds[1..]))).await;
    let corrected = start_ready(server(&seeds[0], &seeds).data_dir(data.path())).await;
    let text = report(&corrected, ProblemKind::SecondGroup).await;
    let theirs = others[0].status().group.expect("it is ready").to_string();
    assert!(text.contains(&theirs) && text.contains("empty data folders"), "{text}");
}

#[tokio::test]
async fn a_server_joins_neither_of_two_groups() {
    let seeds = addresses::<2>();
    let groups = start_all(seeds.iter().map(|seed| server(seed, &[]))).await;
    let node = start(server(&address(), &seeds)).await;
    let text = refusal(&node, ProblemKind::WrongGroup).await;
    for (seed, group) in seeds.iter().zip(&groups) {
        let id = group.status().group.expect("it is alone").to_string();
        assert!(text.contains(seed) && text.contains(&id), "{text}");
        assert_eq!(group.members().len(), 1);
    }
}

#[tokio::test]
async fn a_server_without_data_does_not_join_another_deployment() {
    // The first address of the other deployment was a seed of these servers.
    let (theirs, [own, down, named]) = (addresses::<2>(), addresses());
    let others = group(theirs.iter().map(|seed| server(seed, &theirs))).await;
    let by_seeds = start(server(&own, &[own.clone(), down, theirs[0].clone()])).await;
    let by_name = start(server(&named, &theirs[..1]).cluster("lobby")).await;
    for node in [by_seeds, by_name] {
        assert!(refusal(&node, ProblemKind::WrongGroup).await.contains(&theirs[0]));
        assert_eq!((keys(&node), others[0].members().len()), (0, 2));
    }
}
