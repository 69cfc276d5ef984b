// The inputs and outputs of the state machine.

import type { ChangeEvent } from '../protocol/changes.js';
import type { Follow } from '../protocol/follow.js';
import type { Goodbye } from '../protocol/messages.js';
import type { Outcome } from '../protocol/outcome.js';
import type { Request, Timeout } from './request.js';

/** Do not pass the inputs of a former connection. */
export type ClientInput =
  /** The connection is open. The client presents this token on it. */
  | { type: 'Opened'; token: string }
  /** The program has a further token for the open connection. */
  | { type: 'Token'; token: string }
  | { type: 'Received'; frame: Uint8Array }
  /** The connection has failed or ended. */
  | { type: 'Closed'; reason: string }
  | { type: 'Request'; request: Request; timeout: Timeout; onReply: OnReply }
  /** The program withdraws the request with this callback. */
  | { type: 'Abort'; onReply: OnReply }
  /** The process was suspended for a time that its clock has not counted. */
  | { type: 'Resumed' }
  /** The program asks for a new connection at once. */
  | { type: 'Reconnect' };

export type ClientOutput =
  /** Open a connection to this URL. Return `Opened` or `Closed`. */
  | { type: 'Connect'; url: string }
  | { type: 'Send'; frame: Uint8Array }
  /** Close the connection, or stop opening it. The client connects again by itself. */
  | { type: 'Close'; reason: Goodbye }
  /** The client is connected, and has caught up. */
  | { type: 'Ready' }
  /** The rights expire soon. Return `Token`, or else the client reconnects when they have expired. */
  | { type: 'TokenNeeded' }
  /** Every request gets exactly one. */
  | { type: 'Reply'; onReply: OnReply; outcome: Outcome }
  | { type: 'Event'; event: ClientEvent };

/** What has happened to the client, or to the collection with this name. */
export type ClientEvent =
  | { type: 'Reconnected' | 'LeaseLost' | 'UserChanged' }
  /** The servers have only refused the client for 10 s. */
  | { type: 'Refused'; reason: Goodbye }
  /** `update` is the number of the update with the change. */
  | { type: 'Changed'; name: string; update: number; change: ChangeEvent }
  | { type: 'Emitted'; name: string; eventName: string; payload: Uint8Array }
  /** Replaces a change or an event whose codec is not CBOR. */
  | { type: 'OtherShape'; name: string }
  /** Contents replace the changes that the client has not got. */
  | { type: 'Missed'; name: string }
  /** The owned entries have ended with the lease. */
  | { type: 'OwnershipLost'; name: string }
  | { type: 'Unfollowed'; follow: Follow };

/** The state machine never calls it, but returns it with the outcome. */
export type OnReply = (outcome: Outcome) => void;
