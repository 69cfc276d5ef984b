// The entry `hamok/client`. It must not import the engine.
//
// A client has the same classes of collections as a member. `driver.ts` serves them in place of an engine:
//
// - `calls/` converts their calls, `reads.ts` answers their local reads, and `holdings/` runs locks and workers.
// - `connection.ts` runs the state machine with a clock, `transport.ts` and `tokens.ts`.
// - `machine/` is that state machine. Each rule that the Rust client has, too, belongs there.
// - `protocol/` reads the messages of a gateway.
// - `reports.ts`, `store.ts`, `latest.ts` and `unsaved.ts` inform the application, and `presence.ts` keeps an owned entry for it.

export * as cbor from '../cbor/types.js';
export {
  type Equality,
  type HamokCodec,
  type SomeCodec,
  createHamokJsonBinaryCodec,
} from '../codec.js';
export type { CollectionConfig, CollectionEvents, ReadConfig } from '../collections/collection.js';
export type { Amount, Limits } from '../collections/counters.js';
export type * from '../collections/emitter.js';
export type * from '../collections/jobs.js';
export type { MapKey } from '../collections/key.js';
export type { MapChange } from '../collections/keyed.js';
export type * from '../collections/leases.js';
export type * from '../collections/lock.js';
export type * from '../collections/map.js';
export type * from '../collections/queue.js';
export type { Bounds, MapPrefix, MapRange, RangePage } from '../collections/range.js';
export type * from '../collections/record.js';
export type * from '../collections/schedule.js';
export type { FurtherCalls } from '../updates/subject.js';
export { type ErrorCode, HamokError, type Outcome, isHamokError } from '../error.js';
export { type Fence, checkFence } from '../fence.js';
export type { Call, Condition, Transaction, TransactionResult } from '../transaction.js';
export * from './client.js';
export { connect } from './connect.js';
export type { Latest } from './latest.js';
export type { ClientSocket } from './socket.js';
export type { Presence } from './presence.js';
export type { Store, Watched } from './store.js';
