import { compareBytes, isBytes, textOf } from './bytes.js';
import { any } from './cbor/any.js';
import { type Purpose, encodeFor } from './cbor/purpose.js';
import type { HamokCodec, Type } from './cbor/type.js';
import { HamokError, messageOf, show } from './error.js';

export type { HamokCodec };

/** A codec of any type. The compiler cannot check that it fits. */
export interface SomeCodec {
  encode: (value: never) => Uint8Array;
  decode: (bytes: Uint8Array) => unknown;
}

/** Returns whether two values count as equal. */
export type Equality<T> = (a: T, b: T) => boolean;

/** Returns a codec for JSON in UTF-8. The order of properties affects whether values are equal. */
export function createHamokJsonBinaryCodec<T>(): HamokCodec<T> {
  return {
    encode(value) {
      const text = JSON.stringify(value) as string | undefined;
      if (text === undefined) throw new TypeError(`JSON does not have ${show(value)}`);
      return new TextEncoder().encode(text);
    },
    decode: (bytes) => JSON.parse(textOf(bytes, 0, bytes.length)) as T,
  };
}

/** A codec of the application, whose errors become {@link HamokError}s. */
export class Coder<T> {
  readonly #codec: HamokCodec<T>;
  readonly #subject: string;
  readonly #purpose: Purpose;

  /** `subject` is for messages: `a key of "scores"`. */
  constructor(codec: HamokCodec<T> | undefined, subject: string, purpose: Purpose = 'Value') {
    this.#codec = codec ?? (any as HamokCodec<T>);
    this.#subject = subject;
    this.#purpose = purpose;
  }

  readonly encode = (value: T): Uint8Array => this.#encodeFor(this.#purpose, value);

  /** Encodes what the function of an update has left, with the unknown fields of its structs. */
  encodeUpdate(value: T): Uint8Array {
    return this.#encodeFor('Update', value);
  }

  /** Lets a value keep the unknown fields of the top struct that it replaces. */
  inherit(from: T | undefined, to: T | undefined): void {
    (this.#codec as Partial<Type<T>>).inherit?.(from, to);
  }

  /** Returns bytes that are the same for all equal values. */
  encodeCanonical(value: T): Uint8Array {
    return this.#encodeFor('Canonical', value);
  }

  /** Encodes a value that is not written, such as a row of a remote store. It may be one that a write refuses. */
  encodeExisting(value: T, purpose = this.#purpose): Uint8Array {
    try {
      return this.#encodeFor(purpose, value);
    } catch {
      return this.encodeCanonical(value);
    }
  }

  readonly decode = (bytes: unknown): T => {
    try {
      return this.#codec.decode(bytes as Uint8Array);
    } catch (cause) {
      const message = `cannot decode ${this.#subject}: ${messageOf(cause)}`;
      throw new HamokError('Undecodable', message, 'not-executed', { cause, result: bytes });
    }
  };

  readonly decodeOptional = (bytes: unknown): T | undefined =>
    bytes === undefined ? undefined : this.decode(bytes);

  /** Returns whether the stored bytes have this value in any form, such as another order of fields. */
  hasValue(stored: Uint8Array, canonical: Uint8Array): boolean {
    if (compareBytes(stored, canonical) === 0) return true;
    try {
      return compareBytes(this.encodeCanonical(this.decode(stored)), canonical) === 0;
    } catch {
      return false;
    }
  }

  /** Compares by the encoding. */
  readonly equals: Equality<T> = (a, b) =>
    compareBytes(this.encodeCanonical(a), this.encodeCanonical(b)) === 0;

  #encodeFor(purpose: Purpose, value: T): Uint8Array {
    try {
      const bytes: unknown = encodeFor(purpose, this.#codec, value);
      if (!isBytes(bytes)) throw new TypeError(`the codec has returned ${show(bytes)}`);
      // A codec of the application may use its buffer again.
      return this.#codec === any ? bytes : new Uint8Array(bytes);
    } catch (cause) {
      const message = `cannot encode ${this.#subject}: ${messageOf(cause)}`;
      throw new HamokError('Unencodable', message, 'not-executed', { cause });
    }
  }
}
