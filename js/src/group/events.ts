import type { HamokError } from '../error.js';
import type { HamokMember, HamokState } from '../status.js';

/** The type of the `message` event, and of the argument of `accept`. */
export type HamokMessage = Uint8Array;

/** The events of a {@link Hamok}. */
export interface HamokEvents {
  /**
   * Pass the message to `accept` of the node `to`, or of all nodes. It may be lost, delayed, repeated
   * or reordered. If the node searches for others, `to` may be `*`: all nodes need that message.
   */
  message: [message: HamokMessage, to: string];
  /** This node has another leader, or none. */
  'leader-changed': [leaderId: string | undefined];
  /** This node has another role. The event with the name of the role follows. */
  'state-changed': [state: HamokState];
  follower: [];
  candidate: [];
  leader: [];
  /** This node has founded or found its group. It also ends `rejoining`. */
  joined: [];
  /** A node that `join` has started has lost its leader. */
  rejoining: [];
  /** This node was removed from its group. */
  left: [];
  'remote-peer-joined': [peerId: string];
  'remote-peer-left': [peerId: string];
  /** The members, their votes or their metadata have changed. */
  'members-changed': [members: HamokMember[]];
  /** A member does not respond. Only the leader emits this. */
  'no-heartbeat-from': [peerId: string];
  /** Every running node emits this once per `heartbeatInMs`. */
  heartbeat: [];
  /** The commit index has increased since the last `heartbeat`. */
  commit: [commitIndex: number];
  started: [];
  stopped: [];
  /** Something needs attention. If the node cannot continue, `close` follows. */
  error: [error: HamokError];
  close: [];
}

/** The name of {@link HamokEvents} in the original library. */
export type HamokEventMap = HamokEvents;
