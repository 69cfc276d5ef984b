// Counts the conflicts of a node or a client, and reports the lines that keep losing them. `app/src/updates/warnings.rs` is its twin.

import type { Host } from '../engine/driver.js';
import { warnOnce } from '../collections/arguments.js';
import type { Cause } from './machine/io.js';

interface Problem {
  code: string;
  message: string;
}

export class Warnings {
  conflicts = 0;
  /** By their lines. */
  readonly #current = new Map<object, Problem>();

  get problem(): Problem | undefined {
    const [first] = this.#current.values();
    return first;
  }

  add(line: object, collection: string, cause: Cause): void {
    const message = `an update of "${collection}" keeps being repeated, since ${CAUSES[cause]}`;
    this.#current.set(line, { code: 'UpdateConflicts', message });
    warnOnce(message);
  }

  remove(line: object): void {
    this.#current.delete(line);
  }
}

const byHost = new WeakMap<Host, Warnings>();

export function warningsOf(driver: Host): Warnings {
  const warnings = byHost.get(driver) ?? new Warnings();
  byHost.set(driver, warnings);
  return warnings;
}

export const CAUSES: Record<Cause, string> = {
  OtherWrites:
    'other calls change its value even during its turn; make all writes of that value with `update` on trusted processes, or move what changes often to another key or field',
  Limited:
    'others change its value, and a limited client gets no turn; let the client make a request, and update the value on a server',
  LostTurn:
    'it cannot commit within its turn of 3 s; make its function faster and its value smaller; on a slow or unsteady connection, let a nearer process make the update',
  HoldsUpCalls: 'later calls have waited for it, and the group has not answered its read',
};
