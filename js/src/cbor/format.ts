// CBOR (RFC 8949), in the form that the codec `Cbor` of the Rust library writes.

import { ByteWriter, textOf, utf8 } from '../bytes.js';

/** The major types of §3.1. */
export const UNSIGNED = 0;
export const NEGATIVE = 1;
export const BYTES = 2;
export const TEXT = 3;
export const ARRAY = 4;
export const MAP = 5;
export const TAG = 6;

/** The first bytes of §3.3. */
export const FALSE = 0xf4;
export const TRUE = 0xf5;
export const NULL = 0xf6;
export const UNDEFINED = 0xf7;
const FLOAT16 = 0xf9;
export const FLOAT32 = 0xfa;
export const FLOAT64 = 0xfb;
const BREAK = 0xff;
const EIGHT_BYTES = 27;
const INDEFINITE = 31;

/** The tag of §3.4.3 for a large integer. The next one is for a negative one. */
const BIGNUM = 2;

/** Rust reads 256 levels. To skip an unknown field, it needs up to two of them for the innermost value. */
const MAX_WRITTEN_DEPTH = 254;
/** Above what Rust and all releases of this package write. */
const MAX_READ_DEPTH = 400;

export class Writer extends ByteWriter {
  /** The levels that Rust needs to reach this position. */
  depth = 0;

  /** Begins something that contains values. The caller subtracts the levels again. */
  enter(levels: number): void {
    this.depth += levels;
    if (this.depth > MAX_WRITTEN_DEPTH) {
      throw new TypeError('the value contains itself, or is too deep');
    }
  }

  /** Writes the type of an item, and its length or value in the shortest form. */
  head(major: number, argument: number | bigint): void {
    if (argument < 24) return this.byte((major << 5) | Number(argument));
    const size = argument < 0x100 ? 1 : argument < 0x1_0000 ? 2 : argument < 2 ** 32 ? 4 : 8;
    this.byte((major << 5) | (24 + 31 - Math.clz32(size)));
    const at = this.reserve(size);
    if (size === 1) this.view.setUint8(at, Number(argument));
    else if (size === 2) this.view.setUint16(at, Number(argument));
    else if (size === 4) this.view.setUint32(at, Number(argument));
    else this.view.setBigUint64(at, BigInt(argument));
  }

  integer(value: number | bigint): void {
    const argument = argumentOf(value);
    if (argument < 2 ** 64) this.head(majorOf(value), argument);
    else this.bignum(value);
  }

  /** Writes an integer with 8 bytes, even if fewer would do. */
  wideInteger(value: bigint): void {
    this.byte((majorOf(value) << 5) | EIGHT_BYTES);
    const at = this.reserve(8);
    this.view.setBigUint64(at, BigInt(argumentOf(value)));
  }

  bignum(value: number | bigint): void {
    const bytes: number[] = [];
    for (let rest = BigInt(argumentOf(value)); rest > 0; rest >>= 8n) {
      bytes.unshift(Number(rest & 255n));
    }
    this.head(TAG, BIGNUM + majorOf(value));
    this.byteString(Uint8Array.from(bytes));
  }

  float(value: number, bits: 32 | 64): void {
    this.byte(bits === 32 ? FLOAT32 : FLOAT64);
    const at = this.reserve(bits / 8);
    // JavaScript may write any of the many forms of NaN.
    if (Number.isNaN(value)) {
      this.bytes.fill(0, at, this.length);
      this.view.setUint16(at, bits === 32 ? 0x7fc0 : 0x7ff8);
    } else if (bits === 32) this.view.setFloat32(at, value);
    else this.view.setFloat64(at, value);
  }

  text(text: string): void {
    const start = this.length;
    this.head(TEXT, text.length);
    if (this.ascii(text)) return;
    const bytes = utf8(text);
    this.length = start;
    this.head(TEXT, bytes.length);
    this.append(bytes);
  }

  byteString(bytes: Uint8Array): void {
    this.head(BYTES, bytes.length);
    this.append(bytes);
  }
}

function majorOf(integer: number | bigint): number {
  return integer < 0 ? NEGATIVE : UNSIGNED;
}

function argumentOf(integer: number | bigint): number | bigint {
  if (integer >= 0) return integer;
  return typeof integer === 'number' ? -1 - integer : -1n - integer;
}

/** Returns whether the shortest form of an integer needs fewer than 8 bytes. */
export function isShort(integer: number | bigint): boolean {
  return argumentOf(integer) < 2 ** 32;
}

/** The writer that is not in use. A getter of a value may encode another value. */
let spare: Writer | undefined;

export function encodeWith<T>(write: (to: Writer, value: T) => void, value: T): Uint8Array {
  const writer = spare ?? new Writer();
  spare = undefined;
  write(writer, value);
  const bytes = writer.bytes.slice(0, writer.length);
  writer.clear();
  writer.depth = 0;
  spare = writer;
  return bytes;
}

export function decodeWith<T>(read: (from: Reader) => T, bytes: Uint8Array): T {
  const reader = new Reader(bytes);
  const value = read(reader);
  if (reader.at < bytes.length) throw new TypeError('there are bytes after the value');
  return value;
}

const KINDS = ['an integer', 'an integer', 'bytes', 'a string', 'an array', 'a map', 'a tag'];
const scratch = new DataView(new ArrayBuffer(8));

export class Reader {
  readonly #bytes: Uint8Array;
  at = 0;
  #depth = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  peek(): number {
    const byte = this.#bytes[this.at];
    if (byte === undefined) throw new TypeError('the value is incomplete');
    return byte;
  }

  /** Reads the next byte if it is this one. */
  takes(byte: number): boolean {
    return this.peek() === byte && ++this.at > 0;
  }

  mismatch(expected: string): TypeError {
    const byte = this.peek();
    const simple = byte <= TRUE ? 'a boolean' : byte <= UNDEFINED ? 'null' : 'a float';
    return new TypeError(`expected ${expected}, but found ${KINDS[byte >> 5] ?? simple}`);
  }

  /** Returns a `bigint` only for what a `number` cannot contain. */
  head(major: number): number | bigint {
    if (this.peek() >> 5 !== major) throw this.mismatch(KINDS[major]!);
    const info = this.#bytes[this.at++]! & 31;
    if (info < 24) return info;
    if (info === 24) return this.#bytes[this.#skip(1)]!;
    if (info > 27) throw new TypeError('the value is malformed');
    const view = this.#fixed(1 << (info - 24));
    if (info < 27) return view.getUint32(0) >>> (32 - (8 << (info - 24)));
    return narrowed(view.getBigUint64(0));
  }

  /** Whether an integer of any size follows. */
  hasInteger(): boolean {
    const byte = this.peek();
    return byte >> 5 <= NEGATIVE || (byte & ~1) === ((TAG << 5) | BIGNUM);
  }

  integer(): number | bigint {
    if (this.peek() >> 5 === TAG && this.hasInteger()) {
      const isNegative = this.head(TAG) !== BIGNUM;
      const argument = BigInt(`0x0${this.byteString().toHex()}`);
      return narrowed(isNegative ? -1n - argument : argument);
    }
    if (this.peek() >> 5 !== NEGATIVE) return this.head(UNSIGNED);
    return narrowed(-1n - BigInt(this.head(NEGATIVE)));
  }

  /** Like {@link integer}, but also returns a `bigint` for a bignum, and for 8 bytes where fewer would do. */
  integerAsWritten(): number | bigint {
    const first = this.peek();
    const value = this.integer();
    const isBig = first >> 5 === TAG || ((first & 31) === EIGHT_BYTES && isShort(value));
    return isBig ? BigInt(value) : value;
  }

  /** Also accepts an integer, since a value without a declared type may be one. */
  float(): number {
    if (this.takes(FLOAT64)) return this.#fixed(8).getFloat64(0);
    if (this.takes(FLOAT32)) return this.#fixed(4).getFloat32(0);
    if (this.takes(FLOAT16)) return halfOf(this.#fixed(2).getUint16(0));
    if (!this.hasInteger()) throw this.mismatch('a number');
    return Number(this.integer());
  }

  text(): string {
    const chunks = this.#chunks(TEXT);
    if (chunks) return textOf(chunks, 0, chunks.length);
    const start = this.#skip(Number(this.head(TEXT)));
    return textOf(this.#bytes, start, this.at);
  }

  byteString(): Uint8Array {
    const chunks = this.#chunks(BYTES);
    if (chunks) return chunks;
    const start = this.#skip(Number(this.head(BYTES)));
    return new Uint8Array(this.#bytes.subarray(start, this.at));
  }

  /** Calls `read` for each item of an array, or for each pair of a map. */
  each(major: number, read: () => void): void {
    if (++this.#depth > MAX_READ_DEPTH) throw new TypeError('the value is nested too deeply');
    if (this.takes((major << 5) | INDEFINITE)) while (!this.takes(BREAK)) read();
    else for (let left = Number(this.head(major)); left > 0; left--) read();
    this.#depth--;
  }

  /** Passes over a value, even one that JavaScript does not have. */
  ignore(): void {
    while (this.peek() >> 5 === TAG) this.head(TAG);
    const major = this.peek() >> 5;
    if (major === ARRAY) this.each(ARRAY, () => this.ignore());
    else if (major === MAP) this.each(MAP, () => (this.ignore(), this.ignore()));
    else if (major !== BYTES && major !== TEXT) this.head(major);
    else if (!this.#chunks(major)) this.#skip(Number(this.head(major)));
  }

  /** Returns a copy of the bytes that were read since `start`. */
  since(start: number): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(start, this.at));
  }

  /** Reads a string if it is in chunks (§3.2.3). */
  #chunks(major: number): Uint8Array | undefined {
    if (!this.takes((major << 5) | INDEFINITE)) return undefined;
    const all = new ByteWriter();
    while (!this.takes(BREAK)) {
      const start = this.#skip(Number(this.head(major)));
      all.append(this.#bytes.subarray(start, this.at));
    }
    return all.bytes.slice(0, all.length);
  }

  #fixed(count: number): DataView {
    const start = this.#skip(count);
    for (let i = 0; i < count; i++) scratch.setUint8(i, this.#bytes[start + i]!);
    return scratch;
  }

  #skip(count: number): number {
    if (count > this.#bytes.length - this.at) throw new TypeError('the value is incomplete');
    return (this.at += count) - count;
  }
}

/** Converts a float of 16 bits: a sign, 5 bits of exponent and 10 of fraction. */
function halfOf(bits: number): number {
  const [sign, exponent, fraction] = [bits >> 15 ? -1 : 1, (bits >> 10) & 31, (bits & 1023) / 1024];
  if (exponent === 31) return fraction ? NaN : sign * Infinity;
  return sign * (exponent ? (1 + fraction) * 2 ** (exponent - 15) : fraction * 2 ** -14);
}

function narrowed(value: bigint): number | bigint {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** Sets a property, also one with the name `__proto__`. */
export function define(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== '__proto__') object[name] = value;
  else {
    const allowed = { enumerable: true, writable: true, configurable: true };
    Object.defineProperty(object, name, { value, ...allowed });
  }
}
