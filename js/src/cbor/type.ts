import { type Reader, type Writer, decodeWith, encodeWith } from './format.js';

/**
 * Converts keys or values to bytes and back. The group compares them by their bytes, so equal values
 * must have the same encoding on all nodes. The types in {@link cbor} are codecs.
 *
 * In Rust, the counterpart of your own codec must not return a `Codec::shape`.
 */
export interface HamokCodec<T> {
  encode: (value: T) => Uint8Array;
  decode: (bytes: Uint8Array) => T;
}

/** A type of Rust, as a codec. Its bytes equal those of the codec `Cbor` for that type. */
export interface Type<T> extends HamokCodec<T> {
  /** @internal */
  write(to: Writer, value: unknown): void;
  /** @internal */
  read(from: Reader): T;
  /** @internal Compares as `Ord` does in Rust. Only types that may be keys of a map have it. */
  compare?: ((a: never, b: never) => number) | undefined;
  /** @internal Only structs have it. Gives the unknown fields of a decoded value to the one that replaces it. */
  inherit?: ((from: unknown, to: unknown) => void) | undefined;
  /** @internal Only numbers have it. */
  kind?: 'unsigned' | 'signed' | 'float';
  /** @internal Only tuples have it. */
  items?: readonly Type<unknown>[];
  /** @internal Only sorted numbers have it. */
  order?: 'ascending' | 'descending';
}

export function type<T>(
  write: (to: Writer, value: unknown) => void,
  read: (from: Reader) => T,
  compare?: (a: T, b: T) => number,
): Type<T> {
  return {
    write,
    read,
    compare,
    encode: (value) => encodeWith(write, value),
    decode: (bytes) => decodeWith(read, bytes),
  };
}
