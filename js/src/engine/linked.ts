// Collections of items that contain their own link. An item is in one of them at a time.

export interface Linked<T> {
  readonly id: number;
  next: T | undefined;
}

export class Queue<T extends Linked<T>> {
  first: T | undefined;
  #last: T | undefined;

  push(item: T): void {
    if (this.#last) this.#last.next = item;
    else this.first = item;
    this.#last = item;
  }

  /** Moves all items of another queue to the end of this one. O(1). */
  append(other: Queue<T>): void {
    if (!other.first) return;
    this.push(other.first);
    this.#last = other.#last;
    other.first = other.#last = undefined;
  }

  some(matches: (item: T) => boolean): boolean {
    return someFrom(this.first, matches);
  }

  shift(): T | undefined {
    const item = this.first;
    if (!item) return undefined;
    this.first = item.next;
    if (!item.next) this.#last = undefined;
    item.next = undefined;
    return item;
  }
}

const BUCKETS = 1024;

/**
 * Finds items by their ids. A `Map` whose keys keep changing links its former tables, so the garbage
 * collector would keep all short-lived items until a full collection.
 */
export class Table<T extends Linked<T>> {
  readonly #buckets = new Array<T | undefined>(BUCKETS).fill(undefined);

  add(item: T): void {
    item.next = this.#buckets[item.id % BUCKETS];
    this.#buckets[item.id % BUCKETS] = item;
  }

  take(id: number): T | undefined {
    let before: T | undefined;
    let item = this.#buckets[id % BUCKETS];
    for (; item && item.id !== id; item = item.next) before = item;
    if (!item) return undefined;
    if (before) before.next = item.next;
    else this.#buckets[id % BUCKETS] = item.next;
    return item;
  }

  some(matches: (item: T) => boolean): boolean {
    return this.#buckets.some((first) => someFrom(first, matches));
  }

  /** Returns the ids in ascending order. */
  ids(): number[] {
    const ids = [];
    for (let item of this.#buckets) for (; item; item = item.next) ids.push(item.id);
    return ids.sort((a, b) => a - b);
  }
}

function someFrom<T extends Linked<T>>(
  item: T | undefined,
  matches: (item: T) => boolean,
): boolean {
  while (item && !matches(item)) item = item.next;
  return item !== undefined;
}
