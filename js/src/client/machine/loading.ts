// The contents of a follow while they arrive. Listeners get only their differences from the former contents.

import { compareBytes } from '../../bytes.js';
import { type Change, type Item, notice } from '../protocol/changes.js';
import type { Follow } from '../protocol/follow.js';
import type { Key } from '../protocol/keys.js';
import type { Foreign } from '../protocol/shapes.js';

export interface Loading {
  readonly follow: Follow;
  readonly foreign: Foreign;
  /** Each new item, as the change that adds it. */
  readonly additions: Change[];
}

/** Returns the changes that lead from the former items to the new ones. */
export function differences(
  former: ReadonlyMap<Key, Item>,
  additions: readonly Change[],
): Change[] {
  const changes = removals(former, additions);

  for (const addition of additions) {
    const change = difference(addition, former);
    if (change) changes.push(change);
  }

  if (additions[0]?.type === 'Push') changes.push(notice('not-empty'));
  return changes;
}

function removals(former: ReadonlyMap<Key, Item>, additions: readonly Change[]): Change[] {
  const remaining = new Set<Key>();
  for (const addition of additions) {
    if (addition.type === 'Insert') remaining.add(addition.key);
  }

  const changes: Change[] = [];
  for (const [key, item] of former) {
    // The values of a queue have no identity, so the new ones replace them all.
    if (item.kind === 'Queued') return [{ type: 'Clear' }];
    if (!remaining.has(key)) changes.push({ type: 'Remove', key, item });
  }
  return changes;
}

/** Returns nothing if the item is unchanged. */
function difference(addition: Change, former: ReadonlyMap<Key, Item>): Change | undefined {
  if (addition.type !== 'Insert') return addition;

  const { key, item } = addition;
  const oldValue = former.get(key)?.value;
  if (oldValue === undefined) return addition;
  if (compareBytes(oldValue, item.value) === 0) return undefined;
  return { type: 'Update', key, item, oldValue };
}
