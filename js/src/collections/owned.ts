// Reports that the group has ended what this node owned, because the node was silent for too long.
//
// The package must not write it again: another node may have claimed the key meanwhile.

import type { Coder } from '../codec.js';
import { HamokError, show } from '../error.js';

/** `loss` is what the group has done with these keys. */
export function ownershipLost(
  loss: string,
  coder: Pick<Coder<unknown>, 'decode'>,
  encodedKeys: Uint8Array[],
): HamokError {
  const keys = encodedKeys.map((encoded) => {
    try {
      return coder.decode(encoded);
    } catch {
      return encoded;
    }
  });
  const named = `${show(keys[0])}${keys.length > 1 ? ` and ${keys.length - 1} more` : ''}`;
  const message = `this node was out of contact, so the group has ${loss}: ${named}`;
  return new HamokError('OwnershipLost', message, 'executed', { result: keys });
}
