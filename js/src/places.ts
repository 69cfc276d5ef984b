// A number of places that callers take, and wait for in their order. `app/src/support/semaphore.rs` is its twin.

/** One of a few places, or else a position in the line for them. */
export class Place {
  isGranted = false;
  /** Is called when the place is granted after a wait. */
  onGranted: (() => void) | undefined;
}

export class Places {
  #free: number;
  readonly #line = new Set<Place>();

  constructor(count: number) {
    this.#free = count;
  }

  get waiting(): number {
    return this.#line.size;
  }

  /** Pass the result to {@link leave} once, whether it was granted or not. */
  join(): Place {
    const place = new Place();
    if (this.#free === 0) {
      this.#line.add(place);
    } else {
      this.#free -= 1;
      place.isGranted = true;
    }
    return place;
  }

  leave(place: Place): void {
    if (this.#line.delete(place)) return;

    const [next] = this.#line;
    if (!next) {
      this.#free += 1;
      return;
    }

    this.#line.delete(next);
    next.isGranted = true;
    next.onGranted?.();
  }
}
