// Lets trusted processes take turns at a contested key. `app/src/updates/turns.rs` has the same rules, and explains them.

import { utf8 } from '../bytes.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError } from '../error.js';
import { run } from '../run.js';
import { Call, Condition } from '../transaction.js';
import { nothing, same } from '../collections/collection.js';
import { Pause, waitAtMost } from '../collections/waiting.js';

/** A request for the lock. */
interface Turn {
  task: number;
  state: 'waiting' | 'granted' | 'ended';
  onChange: () => void;
}

export class Turns {
  isContested = false;
  readonly #driver: Host;
  readonly #name: string;
  #turn: Turn | undefined;

  constructor(driver: Host, id: string, key: Uint8Array) {
    let hash = 0x811c9dc5;
    for (const byte of [...utf8(id), ...key]) hash = Math.imul(hash ^ byte, 0x01000193);

    this.#driver = driver;
    this.#name = `\0turn ${hash >>> 0}`;
  }

  /** Whether the next batch must await its turn. */
  get mustWait(): boolean {
    if (this.#turn) return this.#turn.state === 'waiting';
    return (this.isContested || this.#holder() !== undefined) && this.#takesTurns;
  }

  /** Returns the condition of a commit without a request, if it needs one. */
  conditions(): Condition[] {
    if (this.#turn || !this.#takesTurns) return [];
    return [new Condition(['lock', this.#name, 'missing'], () => undefined)];
  }

  async awaitTurn(): Promise<void> {
    const turn = (this.#turn ??= this.#request());

    let holder = this.#holder();
    while (turn.state === 'waiting') {
      const pause = new Pause(this.#driver, this.#driver.electionTimeoutInMs);
      turn.onChange = pause.end;
      await pause.ended;

      const previous = holder;
      holder = this.#holder();
      if (holder === previous) return;
    }
  }

  /** It never fails, since the group removes the request of a process that ends. */
  async endTurn(timeout: number | undefined): Promise<void> {
    const turn = this.#turn;
    if (!turn) return;
    this.#turn = undefined;

    // Without a connection, later updates must still reach their own timeouts.
    const driver = this.#driver;
    await waitAtMost(driver, driver.electionTimeoutInMs, this.#release(turn, timeout));
  }

  async #release(turn: Turn, timeout: number | undefined): Promise<void> {
    if (turn.state === 'granted') {
      const released = new Promise<void>((resolve) => (turn.onChange = resolve));
      this.#driver.command(['end', turn.task]);
      await released;
    } else {
      this.#driver.cancel(turn.task, new HamokError('Cancelled', 'the turn has ended'));
    }
    if (this.#holder() !== undefined) return;

    const remove = () => new Call(['lock', this.#name, 'dropIfEmpty'], same<boolean>);
    this.isContested = (await run(this.#driver, timeout, remove).catch(nothing)) === false;
  }

  /** A client must have connected. */
  get #takesTurns(): boolean {
    const { connection, isClosing } = this.#driver;
    return !isClosing && !connection?.mayBeLimited;
  }

  #request(): Turn {
    const turn: Turn = { task: 0, state: 'waiting', onChange: nothing };
    const end = (): void => {
      turn.state = 'ended';
      turn.onChange();
    };
    const progress = ([report]: Value[]): void => {
      if (report !== 'held') return;
      turn.state = 'granted';
      turn.onChange();
    };

    const args = [this.#name, 1, new Uint8Array(), true, undefined];
    turn.task = this.#driver.begin('lock', args, { progress, done: end, failed: end });
    return turn;
  }

  /** Returns the id of its node. A client sees no holder. */
  #holder(): string | undefined {
    if (this.#driver.connection || !this.#driver.isRunning) return undefined;
    const holders = this.#driver.ask('read', 'lock', this.#name, 'holders') as [string][];
    return holders[0]?.[0];
  }
}
