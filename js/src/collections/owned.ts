// Detects that the group has ended what this node owned, because the node was silent for too long.
//
// The package must not write it again: another node may have claimed the key meanwhile.

import type { Coder } from '../codec.js';
import { HamokError, show } from '../error.js';

/** The collection that has the keys. */
export interface Source {
  readonly driver: { readonly isWindingDown: boolean };
  readonly key: Pick<Coder<unknown>, 'decode'>;
  /** What happened to them, for the message. */
  readonly loss: string;
  /** Returns for each key whether this node owns it now. */
  owns(keys: Uint8Array[]): boolean[];
  report(error: HamokError): void;
}

export class OwnedKeys {
  readonly #source: Source;
  readonly #keys = new Map<string, Uint8Array>();
  readonly #lost: Uint8Array[] = [];

  constructor(source: Source) {
    this.#source = source;
  }

  /** Adds those of these keys that this node owns. */
  add(keys: Uint8Array[]): void {
    const owns = this.#source.owns(keys);
    for (const key of keys.filter((_, i) => owns[i])) this.#keys.set(key.join(), key);
  }

  delete(key: Uint8Array): void {
    this.#keys.delete(key.join());
  }

  /** Checks one key after a change, or all keys. With `isLoss`, it reports those that have ended. */
  check(key: Uint8Array | undefined, isLoss: boolean): void {
    if (this.#keys.size === 0 || (key && !this.#keys.has(key.join()))) return;
    const keys = key ? [key] : [...this.#keys.values()];
    const owns = this.#source.owns(keys);
    for (const ended of keys.filter((_, i) => !owns[i])) {
      this.delete(ended);
      if (!isLoss || this.#source.driver.isWindingDown) continue;
      if (this.#lost.push(ended) === 1) queueMicrotask(() => this.#report());
    }
  }

  #report(): void {
    const { key, loss } = this.#source;
    const keys = this.#lost.splice(0).map((encoded) => {
      try {
        return key.decode(encoded);
      } catch {
        return encoded;
      }
    });
    const named = `${show(keys[0])}${keys.length > 1 ? ` and ${keys.length - 1} more` : ''}`;
    const message = `this node was out of contact, so the group has ${loss}: ${named}`;
    this.#source.report(new HamokError('OwnershipLost', message, 'executed', { result: keys }));
  }
}
