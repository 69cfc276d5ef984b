//! A new group from the data of a former one repeats none of its later ids.

use hamok::backup::{Image, ImageError};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, Peer, RequestId, Sequence, Stored};
use hamok::operating::GroupId;
use hamok::{Call, Cluster, Config, Jobs, Lock, Node, NodeId, Ticks};

const OLD: Jobs<u64> = Jobs::new("old");
const NEW: Jobs<u64> = Jobs::new("new");
const LOCK: Lock<()> = Lock::new("lock");
const FIRST: Peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(99) };

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

fn start(stored: Stored) -> Result<Node> {
    let peer = stored.peer().ok_or("empty")?;
    let mut node =
        Node::restore(Config::latest(peer.id, Incarnation::new(100), Bootstrap::Found), stored)?;
    call(&mut node, hamok::sync())?;
    Ok(node)
}

fn call<R>(node: &mut Node, call: Call<R>) -> Result<R> {
    let (request, ticket) = call.into_parts()?;
    let mut inputs = vec![Input::Request(RequestId::new(1), request)];
    let mut reply = None;
    while reply.is_none() || !inputs.is_empty() {
        for output in node.step(inputs.pop().unwrap_or(Input::Tick(Ticks::new(1)))) {
            if let Output::Persist(write) = output {
                inputs.push(Input::Persisted(write.id()));
            } else if let Output::Reply(found) = output {
                reply = Some(found);
            }
        }
    }
    Ok(ticket.redeem(reply.ok_or("no reply")?)?)
}

fn restored(stored: Stored, without: &[&str]) -> Result<Stored> {
    let image = Image::for_new_group_without(stored, GroupId::new(5), FIRST, without)?;
    Ok(Stored::decode(&image.frames().flatten().collect::<Vec<u8>>())?)
}

#[test]
fn new_ids_continue_far_later_after_a_restore_and_a_recovery() -> Result {
    for is_recovery in [false, true] {
        let mut cluster = Cluster::new(3)?;
        let kept = cluster.call(OLD.push(1))?;
        let session = cluster.call(hamok::embedding::open_session())?;
        let stored = cluster.node(1).stored();
        let lost = [cluster.call(OLD.push(2))?, cluster.call(NEW.push(3))?];
        (0..20).try_for_each(|_| cluster.call(hamok::embedding::submit(vec![])).map(drop))?;
        let request = cluster.call(LOCK.acquire(()))?;

        let mut node = start(match is_recovery {
            true => Node::recover(stored.clone(), stored.peer())?,
            false => restored(stored, &[])?,
        })?;
        assert_eq!(Vec::from_iter(node.jobs(&OLD).iter().map(|it| it.id)), [kept]);
        assert!(call(&mut node, OLD.push(4))? > lost[0]);
        assert!(call(&mut node, NEW.push(5))? > lost[1]);
        assert!(call(&mut node, LOCK.acquire(()))?.index() > request.index());
        let first = Sequence::new(1);
        let in_session = call(&mut node, OLD.push(6).in_session(session, first, first));
        assert_eq!(in_session.is_ok(), is_recovery);
    }
    Ok(())
}

#[test]
fn a_restore_keeps_the_limit_and_can_leave_out_collections() -> Result {
    let mut cluster = Cluster::with_config(1, |it| it.state_limit = Some(5000))?;
    cluster.call(OLD.push(1))?;
    cluster.call(NEW.push(2))?;
    let stored = cluster.node(1).stored();
    let unknown =
        Image::for_new_group_without(stored.clone(), GroupId::new(5), FIRST, &["old", "x"]);
    assert_eq!(unknown.err(), Some(ImageError::NoCollection { position: 1 }));

    let node = start(restored(stored, &["old"])?)?;
    assert_eq!(Vec::from_iter(node.collections().map(|it| it.name)), ["new"]);
    assert_eq!(node.status().load.state_limit, Some(5000));
    Ok(())
}
