//! Tests of the guarantees that collections give.

mod bulk;
mod changed_fields;
mod changing_types;
mod clients;
mod conditions;
mod conversions;
mod ended_owners;
mod expiry;
mod format_versions;
mod giving_up;
#[path = "../support/group.rs"]
mod group;
mod jobs;
mod kinds;
mod leases;
mod lifecycle;
mod locks;
mod ordered_map;
mod plain_rust;
mod prefixes;
mod published_events;
mod ranges;
mod readable;
mod record_fields;
mod recorded_codecs;
mod removed_values;
mod replays;
mod restored_ids;
mod schedules;
mod state_limit;
#[path = "../support/store.rs"]
#[expect(dead_code, reason = "only the tests of remote maps examine the store")]
mod store;
mod thresholds;
mod transactions;
mod undecodable;
mod unknown_fields;
mod updated_values;
mod values;
