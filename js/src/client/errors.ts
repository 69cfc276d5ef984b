// The errors that a client gives to the application.

import { aborted } from '../collections/waiting.js';
import { HamokError } from '../error.js';
import { type Request, pushesRequest } from './machine/request.js';
import { type Goodbye, MAX_TOKEN_BYTES } from './protocol/messages.js';
import { type Explanation, type Failure, denialOf } from './protocol/outcome.js';
import { type Variant, type Wire, describe } from './protocol/wire.js';
import type { TypedRequest } from './calls/typed.js';

export function errorOf(
  { type, reason, explanation }: Failure,
  request?: TypedRequest,
): HamokError {
  const { collection, advice } = explanation ?? explain(reason, request);

  let message = `${OUTCOMES[type]}: ${sentenceOf(reason)}`;
  if (collection !== undefined) message += ` for ${JSON.stringify(collection)}`;
  if (advice !== undefined) message += `; ${advice}`;

  const outcome = type === 'Unknown' ? 'unknown' : 'not-executed';
  if (reason.name === 'Aborted') return aborted(request?.signal, outcome);

  // Like the limit of the group, the quota and the rate of its user only delay a request.
  const isAtLimit = request && pushesRequest(request) && LIMITS.includes(denialOf(reason));
  const code = isAtLimit ? 'TooManyRequests' : reason.name;
  return new HamokError(code, message, outcome, { collection });
}

export function disconnection(reason: Goodbye): HamokError {
  const advice = adviceFor(reason);
  const message = `disconnected: ${describe(reason)}`;
  return new HamokError(reason.name, advice === undefined ? message : `${message}; ${advice}`);
}

export function closed(): HamokError {
  return new HamokError('Closed', 'the client is closed');
}

export function notForClients(): HamokError {
  return new HamokError('NotForClients', 'only a member of the group can do this');
}

/** Says what the numbers of a reason mean. */
function sentenceOf(reason: Variant): string {
  const [found, limit] = reason.fields.flat().map(String);
  switch (reason.name) {
    case 'GroupTooOld':
      return `the call needs format version ${limit}, but the group uses ${found}`;
    case 'TooLarge':
      return `${found} bytes exceed the limit of ${limit}`;
    case 'TooManyItems':
      return `${found} items exceed the limit of ${limit}`;
    default:
      return describe(reason);
  }
}

/** Explains a failure that the gateway has not explained. */
function explain(reason: Variant, request: Request | undefined): Explanation {
  const [method, subject] = request?.method ?? [];
  if (method === 'Follow') {
    // All other calls get the name of their collection from their method.
    const [collection] = subject as [string, Wire];
    return { collection, advice: adviceFor(reason) };
  }

  // No quota applies to a read, so the removal of items would not help.
  const isUseful = method !== 'Read' || denialOf(reason) !== 'Full';
  return { collection: undefined, advice: isUseful ? adviceFor(reason) : undefined };
}

function adviceFor(reason: Variant): string | undefined {
  return ADVICE.get(denialOf(reason) ?? reason.name);
}

const LIMITS: unknown[] = ['Full', 'TooFast'];

const OUTCOMES = { Refused: 'refused', NotExecuted: 'not executed', Unknown: 'outcome unknown' };

const ADVICE = new Map<unknown, string>([
  ['NoRight', 'the server must grant this right, which may require `owned` or `expiresInMs`'],
  ['WrongType', 'use the codecs of the server for keys and values'],
  ['Full', 'remove items, or let the server raise the quota of the right'],
  ['NoIndex', 'the server must build the index of the map'],
  ['TooFast', 'make fewer calls, or let the server raise the rate of the user'],
  ['TooMany', 'use fewer connections or follows, or let the server raise the limits of the user'],
  ['ResultsFull', 'the results of this user leave no room, so wait until some have ended'],
  ['GroupTooOld', 'upgrade all servers'],
  ['TokenTooLong', `use one of at most ${MAX_TOKEN_BYTES} bytes`],
  ['Unauthorized', 'the server does not accept the token'],
  ['WrongGroup', 'the servers now form another group, so reload the page or create a new client'],
  ['ClientRefused', 'check the token, or create a new client after a restore'],
]);
