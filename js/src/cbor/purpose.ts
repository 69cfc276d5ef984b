// Why a codec is called.

/**
 * A `Value` is read again, so its bytes keep all that a program can observe. A `Key` is found by its bytes, so
 * equal keys need equal bytes: `7n` has those of 7, and a `Map` is sorted. `Canonical` has the bytes of a key.
 * `Update` is a value whose structs keep the fields that their declared type lacks.
 */
export type Purpose = 'Value' | 'Update' | 'Key' | 'Canonical';

// A codec of the application may call `cbor.any.encode` for its keys, and has no argument for the purpose. Without
// it, a key such as `7n` would miss its stored entry. `hamok` and `hamok/client` each have a copy of this file, and
// accept the codecs of the other.
const PURPOSE = Symbol.for('hamok purpose of encoding');
const shared = ((globalThis as { [PURPOSE]?: { purpose: Purpose } })[PURPOSE] ??= {
  purpose: 'Value',
});

export function currentPurpose(): Purpose {
  return shared.purpose;
}

export function encodeFor<T>(
  purpose: Purpose,
  codec: { encode(value: T): Uint8Array },
  value: T,
): Uint8Array {
  const outer = shared.purpose;
  shared.purpose = purpose;
  try {
    return codec.encode(value);
  } finally {
    shared.purpose = outer;
  }
}
