// The message with which nodes without listed peers find each other.
//
// | bytes | what |
// |---|---|
// | 1 | `BEACON`, which begins no message of the engine. |
// | 4 | checksum of the body |
// | … | the body, as CBOR. Unknown fields are ignored. |

import { array, option, string, struct } from '../cbor/types.js';
import { isId } from '../config.js';

/** The receiver of a message for all nodes. */
export const ALL = '*';

/** What a node publishes about itself. */
export interface Beacon {
  from: string;
  /** An id, or {@link ALL}. */
  to: string;
  /** Only a member has one. */
  groupId?: string | undefined;
  /** `voter` or `learner`, if the sender searches for a group. */
  searchesAs?: string | undefined;
  /** The sorted ids with which the sender is ready to found a group, or none. */
  founders: string[];
}

const BEACON = 0xfe;
const PREFIX = 5;
const Body = struct({
  from: string,
  to: string,
  groupId: option(string),
  searchesAs: option(string),
  founders: array(string),
});

export function isBeacon(message: Uint8Array): boolean {
  return message[0] === BEACON;
}

export function encodeBeacon(beacon: Beacon): Uint8Array {
  const body = Body.encode(beacon);
  const message = new Uint8Array(PREFIX + body.length);
  message[0] = BEACON;
  new DataView(message.buffer).setUint32(1, checksum(body));
  message.set(body, PREFIX);
  return message;
}

/** Returns `undefined` for a damaged message. */
export function decodeBeacon(message: Uint8Array): Beacon | undefined {
  try {
    const [view, body] = [
      new DataView(message.buffer, message.byteOffset, message.length),
      message.subarray(PREFIX),
    ];
    const beacon = view.getUint32(1) === checksum(body) ? Body.decode(body) : undefined;
    return isId(beacon?.from) ? beacon : undefined;
  } catch {
    return undefined;
  }
}

/** FNV-1a. */
function checksum(bytes: Uint8Array): number {
  return bytes.reduce((hash, byte) => Math.imul(hash ^ byte, 0x0100_0193), 0x811c_9dc5) >>> 0;
}
