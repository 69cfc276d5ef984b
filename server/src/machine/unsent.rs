//! The pending requests of a node that has had no leader since its start.
//!
//! Such a node has proposed nothing. So if its group is [abandoned](super::identity::founding::is_abandoned), the next
//! node can execute the requests, and each still runs at most once.

use hamok::embedding::{Output, Request, RequestId};
use hamok::internal::SortedMap;
use hamok::{Config, Ticks};

/// The limits of the node bound its size, since the node replies at once to a request that exceeds them.
pub(crate) struct Unsent {
    pending: SortedMap<RequestId, Pending>,
    /// The number of requests so far.
    count: u64,
    default_timeout: Ticks,
}

struct Pending {
    /// Its place in the order of the calls.
    number: u64,
    request: Request,
    /// The uptime of the node.
    received_at: Ticks,
}

impl Unsent {
    pub(crate) fn new(config: &Config) -> Self {
        Self { pending: SortedMap::new(), count: 0, default_timeout: config.request_timeout }
    }

    /// Records the requests and the replies of a step, after which the node has this uptime.
    pub(crate) fn on_step(
        &mut self,
        requests: Vec<(RequestId, Request)>,
        outputs: &[Output],
        uptime: Ticks,
    ) {
        for (id, request) in requests {
            self.count += 1;
            self.pending.insert(id, Pending { number: self.count, request, received_at: uptime });
        }

        for output in outputs {
            if let Output::Reply(reply) = output {
                self.pending.remove(&reply.id());
            }
        }
    }

    /// Returns the requests in their order, each with the rest of its timeout.
    pub(crate) fn into_requests(self, uptime: Ticks) -> Vec<(RequestId, Request)> {
        let mut pending = Vec::from_iter(self.pending);
        pending.sort_unstable_by_key(|(_, pending)| pending.number);

        let mut requests = Vec::new();
        for (id, Pending { request, received_at, .. }) in pending {
            let mut timeout = request.demand().timeout.unwrap_or(self.default_timeout);
            if timeout != Ticks::FOREVER {
                let waited = uptime.get() - received_at.get();
                timeout = Ticks::new(timeout.get().saturating_sub(waited));
            }
            requests.push((id, request.with_timeout(timeout)));
        }
        requests
    }
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::embedding::{Bootstrap, Incarnation};

    use super::*;

    #[test]
    fn requests_keep_their_order_and_their_deadlines() {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.request_timeout = Ticks::new(50);
        let (sync, _) = hamok::sync().into_parts().expect("it encodes nothing");
        let requests = vec![
            (RequestId::new(3), sync.clone()),
            (RequestId::new(1), sync.clone().with_timeout(Ticks::new(9))),
            (RequestId::new(2), sync.with_timeout(Ticks::FOREVER)),
        ];

        let mut unsent = Unsent::new(&config);
        unsent.on_step(requests, &[], Ticks::new(100));

        let requests = unsent.into_requests(Ticks::new(107));
        let timeouts = requests.iter().filter_map(|(_, request)| request.demand().timeout);
        assert_eq!(Vec::from_iter(timeouts), [Ticks::new(43), Ticks::new(2), Ticks::FOREVER]);
    }
}
