// For how long some updates have lost, or have held up other calls. `src/collections/update/line/stall.rs` is its twin, and explains it.

import type { Facts } from './io.js';

export class Stall {
  readonly through: number;
  #spent = 0;
  #countsSince: number | undefined;

  constructor(through: number) {
    this.through = through;
  }

  count(now: number, counts: boolean): void {
    this.#spent = this.#spentAt(now);
    this.#countsSince = counts ? now : undefined;
  }

  isOver({ now, timeout }: Facts): boolean {
    return this.#spentAt(now) >= timeout;
  }

  timer(timeout: number): number {
    return (this.#countsSince ?? Infinity) + Math.max(timeout - this.#spent, 0);
  }

  #spentAt(now: number): number {
    return this.#spent + now - (this.#countsSince ?? now);
  }
}
