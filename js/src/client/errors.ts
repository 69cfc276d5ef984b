// The errors that a client gives to the application.

import { HamokError } from '../error.js';
import type { Failure } from './protocol/outcome.js';
import { describe } from './protocol/wire.js';

export const OTHER_SHAPE = 'its types are of Rust; give it the codec Cbor there';

export function errorOf({ type, reason }: Failure): HamokError {
  switch (type) {
    case 'Refused':
      return new HamokError(reason.name, `refused: ${describe(reason)}`);
    case 'NotExecuted':
      return new HamokError(reason.name, `not executed: ${describe(reason)}`);
    case 'Unknown':
      return new HamokError(reason.name, `outcome unknown: ${describe(reason)}`, 'unknown');
  }
}

export function closed(): HamokError {
  return new HamokError('Closed', 'the client is closed');
}

export function notForClients(): HamokError {
  return new HamokError('NotForClients', 'only a member of the group can do this');
}
