import { compareBytes, isBytes, textOf } from './bytes.js';
import { any } from './cbor/any.js';
import type { HamokCodec } from './cbor/type.js';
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

  /** `subject` is for messages: `a key of "scores"`. */
  constructor(codec: HamokCodec<T> | undefined, subject: string) {
    this.#codec = codec ?? (any as HamokCodec<T>);
    this.#subject = subject;
  }

  readonly encode = (value: T): Uint8Array => {
    try {
      const bytes: unknown = this.#codec.encode(value);
      if (!isBytes(bytes)) throw new TypeError(`the codec has returned ${show(bytes)}`);
      // A codec of the application may use its buffer again.
      return this.#codec === any ? bytes : new Uint8Array(bytes);
    } catch (cause) {
      const message = `cannot encode ${this.#subject}: ${messageOf(cause)}`;
      throw new HamokError('Unencodable', message, 'not-executed', { cause });
    }
  };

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

  /** Returns whether the stored bytes have the encoded value in another form, such as another order of fields. */
  isOtherForm(stored: Uint8Array, encoded: Uint8Array): boolean {
    if (compareBytes(stored, encoded) === 0) return false;
    try {
      return compareBytes(this.encode(this.decode(stored)), encoded) === 0;
    } catch {
      return false;
    }
  }

  /** Compares by the encoding. */
  readonly equals: Equality<T> = (a, b) => compareBytes(this.encode(a), this.encode(b)) === 0;
}
