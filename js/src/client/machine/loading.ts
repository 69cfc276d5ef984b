// The contents of a follow while they arrive. Listeners get only their differences from the former contents.

import { compareBytes } from '../../bytes.js';
import { type Change, type Item, notice } from '../protocol/changes.js';
import type { Key } from '../protocol/keys.js';
import type { Table } from './table.js';

export interface Loading {
  readonly name: string;
  readonly table: Table;
  /** The items that the contents replace. */
  readonly former: ReadonlyMap<Key, Item>;
  /** Each new item, as the change that adds it. */
  readonly additions: Change[];
}

/** Returns the changes that lead from the former items to the new ones, which the table must have by now. */
export function differences(loading: Loading): Change[] {
  const changes = removals(loading);

  for (const addition of loading.additions) {
    const change = difference(addition, loading.former);
    if (change) changes.push(change);
  }

  if (loading.additions[0]?.type === 'Push') changes.push(notice('not-empty'));
  return changes;
}

function removals({ former, table }: Loading): Change[] {
  const changes: Change[] = [];
  for (const [key, item] of former) {
    // The values of a queue have no identity, so the new ones replace them all.
    if (item.kind === 'Queued') return [{ type: 'Clear' }];
    if (!table.items.has(key)) changes.push({ type: 'Remove', key, item });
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
