//! Pages join a group through a relay, write, and are closed. Each open page has all writes, whichever server leads.

use hamok::NodeId;
use hamok::operating::transfer_leadership;

use super::site::{Site, open_page};
use super::stage::Stage;
use crate::deployments::expectation::{Checked, same};
use crate::deployments::pid::Pid;

pub(super) fn visit(stage: &mut Stage) -> Checked {
    stage.world.has_unobserved_nodes = true;
    let spec = stage.server(&[]);
    let other = stage.world.start_ready(spec);
    let spec = stage.server(&[stage.address_of(other)]);
    let (host, site) = stage.world.launch_program(spec, Site::new);
    stage.world.wait_until("the relay is a voter", |world| world.voters(other) == 2);
    stage.world.ready(host);

    let mut listeners = Vec::new();
    let mut written = 0;
    for number in 0..stage.rng.between(2, 4) {
        let leader = *stage.rng.pick(&[host, other]);
        stage.retry(other, transfer_leadership(Some(id_of(stage, leader))))?;

        let contact = id_of(stage, host);
        listeners
            .push((number, open_page(&mut stage.world, &mut stage.rng, &site, number, contact)));
        stage.world.wait_until("the page is ready", |_| site.borrow().is_ready(number));

        for (number, _) in &listeners {
            site.borrow_mut().write(*number, written);
            written += 1;
        }
        stage.world.wait_until("all pages have all writes", |_| {
            site.borrow().keys_of_pages().iter().all(|keys| *keys as u64 == written)
        });
        same("the keys of the other server", stage.world.keys(other), written)?;

        if stage.rng.chance(400_000) {
            let (number, listener) = listeners.swap_remove(stage.rng.below(listeners.len()));
            stage.world.kill(listener);
            site.borrow_mut().close(number);
        }
    }

    stage.pass(6_000, 7_000);
    same("the members that the relay reports as missing", site.borrow().missing_members(), 0)
}

fn id_of(stage: &Stage, pid: Pid) -> NodeId {
    stage.world.status(pid).identity.peer.id
}
