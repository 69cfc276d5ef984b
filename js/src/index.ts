export * from './browser/index.js';
export * as cbor from './cbor/types.js';
export {
  type Equality,
  type HamokCodec,
  type SomeCodec,
  createHamokJsonBinaryCodec,
} from './codec.js';
export type {
  BulkConfig,
  CollectionConfig,
  CollectionEvents,
  ReadConfig,
} from './collections/collection.js';
export type { Amount, Limits } from './collections/counters.js';
export * from './collections/emitter.js';
export * from './collections/jobs.js';
export type { MapKey } from './collections/key.js';
export type { KeyedConfig, KeyedEvents, MapChange } from './collections/keyed.js';
export * from './collections/leases.js';
export * from './collections/lock.js';
export * from './collections/map.js';
export * from './collections/queue.js';
export type { Bounds, MapPrefix, MapRange, RangePage } from './collections/range.js';
export * from './collections/record.js';
export type { PlainRemoteMap } from './collections/plain-store.js';
export { HamokRemoteMap, type HamokRemoteMapBuilderConfig } from './collections/remote-map.js';
export type { RemoteChange, RemoteMap } from './collections/remote-store.js';
export * from './collections/schedule.js';
export type { FurtherCalls } from './updates/subject.js';
export type { HamokConfig, HamokStorage } from './config.js';
export { load } from './engine/module.js';
export { type ErrorCode, HamokError, type Outcome, isHamokError } from './error.js';
export { type Fence, checkFence } from './fence.js';
export type { HamokEventMap, HamokEvents, HamokMessage } from './group/events.js';
export type { HamokJoinOptions } from './group/membership.js';
export { Hamok } from './hamok.js';
export { type LogEntry, inspectLog } from './log.js';
export { type HamokLogLevel, setHamokLogLevel } from './logging.js';
export type { HamokCollection } from './registry.js';
export type { HamokMember, HamokState, HamokStatus } from './status.js';
export type { Call, Condition, Transaction, TransactionResult } from './transaction.js';
