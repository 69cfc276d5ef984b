// Finds the spans that have some keys, among many: a treap in which each node knows the last end below it.

import type { Key } from '../protocol/keys.js';
import type { Span } from '../protocol/spans.js';

interface Node<T> extends Span {
  readonly value: T;
  /** Orders the nodes with the same start. */
  readonly id: number;
  /** No node below it has a greater one. */
  readonly priority: number;
  lastEnd: Key;
  left: Tree<T>;
  right: Tree<T>;
}

type Tree<T> = Node<T> | undefined;

/** A change takes O(log n), and so does a search for each value that it finds. */
export class SpanIndex<T> {
  #root: Tree<T>;
  #lastId = 0;

  /** Returns a function that removes the value. */
  add({ start, end }: Span, value: T): () => void {
    this.#lastId += 1;
    const id = this.#lastId;

    const replace = (node?: Node<T>): void => {
      const [before, rest] = split(this.#root, start, id);
      const [, after] = split(rest, start, id + 1);
      this.#root = join(join(before, node), after);
    };
    const priority = Math.random();
    replace({ start, end, value, id, priority, lastEnd: end, left: undefined, right: undefined });
    return () => replace();
  }

  /** Returns the values whose spans begin before the end of these keys, and end after their start. */
  find({ start, end }: Span): T[] {
    const found: T[] = [];
    const search = (node: Tree<T>): void => {
      if (!node || node.lastEnd <= start) return;

      search(node.left);
      if (node.start >= end) return;
      if (node.end > start) found.push(node.value);
      search(node.right);
    };

    search(this.#root);
    return found;
  }
}

/** Returns the nodes before this place, and the others. */
function split<T>(node: Tree<T>, start: Key, id: number): [Tree<T>, Tree<T>] {
  if (!node) return [node, node];

  if (node.start === start ? node.id < id : node.start < start) {
    const [before, after] = split(node.right, start, id);
    return [link(node, node.left, before), after];
  }
  const [before, after] = split(node.left, start, id);
  return [before, link(node, after, node.right)];
}

function join<T>(before: Tree<T>, after: Tree<T>): Tree<T> {
  if (!before || !after) return before ?? after;

  if (before.priority > after.priority) return link(before, before.left, join(before.right, after));
  return link(after, join(before, after.left), after.right);
}

function link<T>(node: Node<T>, left: Tree<T>, right: Tree<T>): Node<T> {
  node.left = left;
  node.right = right;
  node.lastEnd = node.end;
  if (left && left.lastEnd > node.lastEnd) node.lastEnd = left.lastEnd;
  if (right && right.lastEnd > node.lastEnd) node.lastEnd = right.lastEnd;
  return node;
}
