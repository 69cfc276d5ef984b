//! Which public types and futures are `Send`, `Sync` and `Unpin`. The compiler checks it.

use std::rc::Rc;

use hamok::embedding::JobClaim;
use hamok::operating::{MemberChange, Status};
use hamok::results::{JobReceipt, LockRequest};
use hamok_tokio::lobbies::{
    Invitation, LobbyError, LobbyKey, LobbyStatus, LobbyTicket, Quit, RecoverError,
};
use hamok_tokio::*;

const SCORES: Map<String, u64> = Map::new("scores");
const CHAT: Emitter<String> = Emitter::new("chat");
const MAILS: Jobs<String> = Jobs::new("mails");
const REPORT: Lock<String> = Lock::new("report");

macro_rules! are_send_sync_and_unpin {
    ($($type:ty),* $(,)?) => { $(is_send_sync_and_unpin::<$type>();)* };
}

fn is_send_sync_and_unpin<T: Send + Sync + Unpin>() {}
fn is_send_and_unpin<T: Send + Unpin>() {}
fn is_send(_: impl Future + Send) {}

#[test]
fn all_types_are_send_and_unpin_and_nearly_all_are_sync() {
    is_send_and_unpin::<Builder>();
    is_send_and_unpin::<hamok::Cluster>();
    are_send_sync_and_unpin! {
        Node, Member, LockGuard, Job<String>, Tls, OnDamage, Pending<u8>, Invitation, RecoverError,
        Changes<Map<String, u64>>, EmittedEvents<Emitter<String>>, Events,
        Missed, StartError, StopError, TlsError, Failure, ViewError, EncodeError, ValueError,
        Fence, JobClaim, JobReceipt, Lease, LockRequest, MemberChange, NodeId, Status, Ticks, Transaction,
        LobbyError, LobbyKey, LobbyStatus, LobbyTicket, Quit, hamok_server::Server, hamok_server::Handle,
        lobbies::LobbyChanges, lobbies::KeptMatch, lobbies::MatchId, lobbies::LobbyFrame<u8>,
        hamok::Node, hamok::embedding::Input, hamok::embedding::Output, hamok::Config, hamok::embedding::Stored,
    }
    #[cfg(feature = "redis")]
    is_send_sync_and_unpin::<RedisStore>();
    #[cfg(feature = "postgres")]
    is_send_sync_and_unpin::<PostgresStore>();
    // Handles and calls contain no values, so the types of their contents do not matter.
    type Local = Rc<u8>;
    are_send_sync_and_unpin! {
        Map<Local, Local>, Queue<Local>, Jobs<Local>, Record<Local>, Field<Local>, Emitter<Local>,
        RemoteMap<Local, Local>, Lock<Local>, Leases<Local>, Schedule<Local>, Call<Local>,
    }
}

/// Like those of all async functions, the futures are not `Unpin`.
#[test]
fn all_futures_are_send() {
    let _ = |builder: Builder, node: Node, guard: LockGuard| {
        is_send(builder.start());
        is_send(node.ready());
        is_send(node.call(SCORES.set("ada", 7)));
        is_send(node.retry(SCORES.set("ada", 7)));
        is_send(node.lock(&REPORT, "server 1"));
        is_send(node.work(&MAILS, async |_| Ok::<_, String>(())));
        is_send(node.changes(&SCORES).next());
        is_send(node.emitted(&CHAT).next());
        is_send(node.events().next());
        is_send(guard.lost());
        is_send(guard.release());
        is_send(node.stopped());
        is_send(node.shutdown());
        is_send(node.leave());
        is_send(node.recover());
        is_send(node.continue_match(lobbies::MatchId::CURRENT));
        is_send(node.discard_match(lobbies::MatchId::CURRENT));
        is_send(node.quit());
        is_send(node.end());
        is_send(node.set_max_players(None));
        is_send(node.set_closed(true));
    };
}
