import type { Value } from './engine/values.js';

/**
 * Identifies one holder of a lock, or one attempt at a job. Later ones have greater fences.
 *
 * Send it with each access to a resource, which then [rejects]{@link checkFence} former holders.
 */
export interface Fence {
  groupId: string;
  index: number;
  position: number;
}

/** Compares a fence with the last one that a resource has accepted. */
export function checkFence(
  fence: Fence,
  last: Fence | undefined,
): 'accept' | 'stale' | 'other-group' {
  if (!last) return 'accept';
  if (fence.groupId !== last.groupId) return 'other-group';
  return (fence.index - last.index || fence.position - last.position) < 0 ? 'stale' : 'accept';
}

export function fenceOf(value: Value): Fence {
  const [groupId, index, position] = value as [string, number, number];
  return { groupId, index, position };
}
