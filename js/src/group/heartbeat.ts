import type { EventEmitter } from '../events.js';
import type { HamokStatus } from '../status.js';
import type { HamokEvents } from './events.js';

type Node = EventEmitter<HamokEvents> & { readonly run: boolean; readonly status: HamokStatus };

/** Emits `heartbeat` and `commit`. It has no timer while they have no listener. */
export class Heartbeat {
  readonly #node: Node;
  readonly #intervalInMs: number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #commitIndex = 0;

  constructor(node: Node, intervalInMs: number) {
    this.#node = node;
    this.#intervalInMs = intervalInMs;
  }

  /** The node has started or stopped, or has other listeners. */
  update(): void {
    const node = this.#node;
    if (node.run && node.listenerCount('heartbeat') + node.listenerCount('commit') > 0) {
      this.#timer ??= setTimeout(() => this.#beat(), this.#intervalInMs);
    } else {
      clearTimeout(this.#timer);
      this.#timer = undefined;
    }
  }

  #beat(): void {
    this.#timer = undefined;
    this.update();
    const [before, { commitIndex }] = [this.#commitIndex, this.#node.status];
    this.#commitIndex = commitIndex;
    if (commitIndex > before) this.#node.emit('commit', commitIndex);
    this.#node.emit('heartbeat');
  }
}
