// Which token a connection presents.

import { utf8 } from '../bytes.js';
import { requireText } from '../error.js';

export type TokenSource = string | (() => string | Promise<string>);

/** What waits for a token. */
export interface TokenReceiver {
  /** Returns whether its attempt to connect is still running. */
  isWaiting(): boolean;
  present(token: string): void;
  fail(error: unknown): void;
}

export class Tokens {
  readonly #source: TokenSource;
  /** A token that has arrived too late for its attempt. Without it, a slow function would never succeed. */
  #late: string | undefined;
  /** Counts the calls of `forget`. */
  #generation = 0;

  constructor(source: TokenSource) {
    this.#source = source;
  }

  /** Gets a token for one attempt. The promise is never rejected. */
  async provide(receiver: TokenReceiver): Promise<void> {
    const generation = this.#generation;
    const source = this.#late ?? this.#source;
    this.#late = undefined;

    try {
      const token = requireToken(typeof source === 'string' ? source : await source());
      if (receiver.isWaiting()) receiver.present(token);
      else if (generation === this.#generation) this.#late = token;
    } catch (error) {
      receiver.fail(error);
    }
  }

  /** Ensures that no later connection presents a token that was requested before this call. */
  forget(): void {
    this.#late = undefined;
    this.#generation += 1;
  }
}

function requireToken(value: unknown): string {
  const token = requireText('token', value);
  // This throws for a lone surrogate, which would otherwise fail in the middle of a frame.
  utf8(token);
  return token;
}
