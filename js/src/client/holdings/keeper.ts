// Keeps track of all holdings, so that the group has no request that nobody removes. `app/src/holdings/keeper.rs` does
// that for a member.

import type { HamokError } from '../../error.js';
import { assert } from '../assert.js';
import type { Connection } from '../connection.js';
import { closed, errorOf } from '../errors.js';
import { notExecuted, unknown } from '../protocol/outcome.js';
import type { Index, WireVariant } from '../protocol/wire.js';
import { SYNC } from '../calls/convert.js';
import { Holding } from './holding.js';

export class Keeper {
  /** By the ids of their tasks. */
  readonly holdings = new Map<number, Holding>();
  isWindingDown = false;
  readonly #connection: Connection;
  /** The number of requests without a reply. */
  #unanswered = 0;
  #isConnected = false;
  /** The searches for lost requests that have not begun to read, by the names of their collections. */
  readonly #searches = new Map<string, Promise<void>>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Keeps a holding until `run` has ended, and then ends its task. */
  async keep(taskId: number, holding: Holding, run: () => Promise<void>): Promise<void> {
    assert(!this.holdings.has(taskId), 'each task has its own id');
    if (this.isWindingDown) {
      holding.task.failed(closed());
      return;
    }

    this.holdings.set(taskId, holding);
    try {
      await run();
      holding.task.done(undefined);
    } catch (error) {
      holding.task.failed(error as HamokError);
    } finally {
      this.holdings.delete(taskId);
      this.#connection.stepSoon();
    }
  }

  /** Takes no further lock or job, and makes the guards invalid. Running jobs continue. */
  windDown(): void {
    this.isWindingDown = true;

    for (const holding of this.holdings.values()) {
      if (!holding.isHandedOut()) holding.cancel(closed());
      else if (holding.kind === 'Lock') holding.isRevoked = true;
      holding.wake();
    }
  }

  onConnected(): void {
    this.#isConnected = true;
  }

  onDisconnected(): void {
    // A failed attempt to connect has sent no request.
    if (!this.#isConnected) return;

    this.#isConnected = false;
    for (const holding of this.holdings.values()) holding.mayHaveRun = true;
  }

  /** Ends the waits for locks and jobs. A request that the group has is released after the next connection. */
  onRefused(): void {
    for (const holding of this.holdings.values()) {
      if (!holding.isHandedOut()) interrupt(holding, 'ClientRefused');
    }
  }

  /** Ends all that would make a further request, with the rights of the new user. Guards end with the lease. */
  onUserChanged(): void {
    for (const holding of this.holdings.values()) {
      const isGuard = holding.kind === 'Lock' && holding.isHandedOut();
      if (!isGuard) interrupt(holding, 'UserChanged');
    }
  }

  /** Makes a request, and returns its index. Returns nothing if the holding has ended, or the lock is not free. */
  async request(holding: Holding, variant: WireVariant): Promise<Index | undefined> {
    while (!holding.isEnded) {
      this.#unanswered += 1;
      try {
        holding.index = (await holding.call(variant, { needsLease: true })) as Index | undefined;
        if (holding.index === undefined) holding.isEnded = true;
        return holding.index;
      } catch (error) {
        if (!mayRequestAgain(error as HamokError)) {
          holding.isEnded = true;
          throw error;
        }
      } finally {
        this.#unanswered -= 1;
      }

      const search = this.#searches.get(holding.name) ?? this.#removeLost(holding);
      this.#searches.set(holding.name, search);
      await search;
    }
    return undefined;
  }

  /** Removes the requests for this collection whose replies were lost with their session. */
  async #removeLost({ kind, name, task }: Holding): Promise<void> {
    const connection = this.#connection;
    await connection.sleep(PAUSE);
    this.#searches.delete(name);
    await connection.call({ ...SYNC, waitsForRate: true });

    // A request whose reply is still under way would look like a lost one.
    while (this.#unanswered > 0) {
      await connection.until(() => this.#unanswered === 0, PAUSE);
    }

    for (const index of this.#requestsWithoutHolding(name)) {
      const lost = new Holding(connection, kind, name, task);
      lost.index = index;
      await lost.remove();
    }
  }

  #requestsWithoutHolding(name: string): Index[] {
    const known = new Set(Array.from(this.holdings.values(), (holding) => holding.index));

    const found: Index[] = [];
    for (const own of this.#connection.machine.mirror.ownRequests.values()) {
      if (own.name === name && !known.has(own.index)) found.push(own.index);
    }
    return found;
  }
}

function interrupt(holding: Holding, reason: 'ClientRefused' | 'UserChanged'): void {
  holding.cancel(errorOf(holding.mayHaveRun ? unknown(reason) : notExecuted(reason)));
}

function mayRequestAgain(error: HamokError): boolean {
  // The group may still be removing what the former lease has owned.
  return error.outcome === 'unknown' || error.code === 'ProcessEnded';
}

const PAUSE = 100;
