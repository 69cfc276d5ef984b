// Passes the reports of a connection to the application: as events of the client, or of a collection.

import type { Receiver } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { type ErrorCode, HamokError, Outcome, OTHER_SHAPE } from '../error.js';
import type { Report } from './connection.js';
import { disconnection } from './errors.js';
import type { Follows } from './follows.js';

/** Emits the events of the client itself. */
export interface ClientListener {
  emit(event: 'connected' | 'reconnected' | 'lease-lost' | 'user-changed'): unknown;
  emit(event: 'disconnected' | 'refused', reason: HamokError): unknown;
}

export interface Recipients {
  readonly listener: ClientListener;
  /** By the names of their collections. */
  readonly receivers: ReadonlyMap<string, Receiver>;
  readonly follows: Follows;
  /** Whether the client is closing. It then gives up its entries on purpose. */
  readonly isWindingDown: boolean;
}

export function deliver(report: Report, to: Recipients): void {
  switch (report.type) {
    case 'Connected':
      to.listener.emit('connected');
      break;
    case 'Disconnected':
      to.listener.emit('disconnected', disconnection(report.reason));
      break;
    case 'Reconnected':
      to.listener.emit('reconnected');
      break;
    case 'Refused':
      to.listener.emit('refused', disconnection(report.reason));
      break;
    case 'LeaseLost':
      to.listener.emit('lease-lost');
      break;
    case 'UserChanged':
      to.listener.emit('user-changed');
      break;
    case 'Changed':
      emit(to, report.name, 'changed', [
        report.update,
        [report.change.name, ...report.change.args],
      ]);
      break;
    case 'Emitted':
      emit(to, report.name, 'emitted', [report.eventName, report.payload]);
      break;
    case 'Missed':
      emit(to, report.name, 'missed', []);
      break;
    case 'OtherShape':
      if (!to.isWindingDown) emitError(to, report.name, 'OtherShape', OTHER_SHAPE);
      break;
    case 'OwnershipLost':
      if (!to.isWindingDown)
        emitError(to, report.name, 'OwnershipLost', OWNERSHIP_LOST, 'executed');
      break;
    case 'Unfollowed': {
      const needsEvent = to.follows.onUnfollowed(report.follow);
      if (needsEvent) emitError(to, report.follow.name, 'NotFollowed', FOLLOW_ENDED);
      break;
    }
  }
}

function emitError(
  to: Recipients,
  name: string,
  code: ErrorCode,
  message: string,
  outcome?: Outcome,
): void {
  emit(to, name, 'error', [[code, message, outcome]]);
}

/** Collections take their events in the form of `js/engine/src/events.rs`. */
function emit(to: Recipients, name: string, type: string, args: Value[]): void {
  to.receivers.get(name)?.event(type, args);
}

const OWNERSHIP_LOST = 'this client was out of contact, so the group has ended what it owned';
const FOLLOW_ENDED = 'the server no longer lets this client follow it';
