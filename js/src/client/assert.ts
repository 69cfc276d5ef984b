/** Checks an invariant. Only a bug in this package violates one, and no input does. */
export function assert(holds: boolean, invariant: string): asserts holds {
  if (!holds) throw new Error(`a bug in hamok/client has violated an invariant: ${invariant}`);
}
