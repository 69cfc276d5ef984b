//! A server that starts without data must never join the group of another deployment.

use hamok::operating::ProblemKind;

use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::operations::stage::Stage;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 4;
    wrong_seeds_lead_into_no_group,
}

const NAME: &str = "servers.test:7401";

/// The seeds of a new server lead to strangers: to two groups, or to one that has taken over an old address.
fn wrong_seeds_lead_into_no_group(stage: &mut Stage) -> Checked {
    // An operator may confuse a seed with the URL of a store.
    let spec = stage.server(&["redis://ada:hunter2@db/0".to_owned()]);
    let refused = stage.world.try_start(spec).err();
    let text = refused.ok_or("a URL passes for an address")?.to_string();
    require(!text.contains("hunter2"), format_args!("an error shows a password: {text}"))?;

    let [first, second, dead] = stage.world.addresses();
    let theirs = [first.clone(), second.clone()];

    let (strangers, seeds, expected) = match stage.rng.below(3) {
        0 => {
            let alone =
                theirs.iter().map(|address| stage.world.start_ready(Spec::new(address, &[])));
            (alone.collect(), theirs.to_vec(), ProblemKind::WrongGroup)
        }
        1 => {
            let group = stage.world.group(theirs.iter().map(|address| Spec::new(address, &theirs)));
            (group, vec![dead, first], ProblemKind::WrongGroup)
        }
        _ => {
            stage.world.names().set(NAME, &[first.clone(), second, dead]);
            let alone = stage.world.start_ready(Spec::new(&first, &[]));
            (vec![alone], vec![NAME.to_owned()], ProblemKind::Waiting)
        }
    };

    let members = stage.world.members(strangers[0]);
    let spec = stage.server(&seeds).max_servers(3);
    let newcomer = stage.world.start(spec);
    stage.pass(4_000, 10_000);

    let status = stage.world.status(newcomer);
    same("the group of a server with wrong seeds", status.group, None)?;
    same("the members of the strangers", stage.world.members(strangers[0]), members)?;
    let problem = status.problem.ok_or("a server with wrong seeds has no problem")?;
    require(
        problem.kind() == expected,
        format_args!("a server with wrong seeds reports: {problem}"),
    )
}
