import { invalid } from './error.js';

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Up to this length, a loop is faster than a call of the runtime. */
const SHORT = 128;
/** To create a view takes longer than to copy this many bytes. */
const MAX_KEPT_VIEW = 512;

/** A buffer that grows. */
export class ByteWriter {
  bytes = new Uint8Array(256);
  view = new DataView(this.bytes.buffer);
  length = 0;
  /** The short results of {@link content}, by their length. */
  #views: Uint8Array[] = [];

  /** Makes room for `count` further bytes, and returns their position. It may replace `bytes`. */
  reserve(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length > this.bytes.length) this.#resize(2 * this.length, at);
    return at;
  }

  byte(byte: number): void {
    const at = this.reserve(1);
    this.bytes[at] = byte;
  }

  append(bytes: Uint8Array): void {
    const at = this.reserve(bytes.length);
    this.bytes.set(bytes, at);
  }

  /** Appends a short string in ASCII. Returns false, and appends nothing, for any other string. */
  ascii(text: string): boolean {
    const { length } = text;
    if (length > SHORT) return false;
    const at = this.reserve(length);
    const { bytes } = this;
    let all = 0;
    for (let i = 0; i < length; i++) all |= bytes[at + i] = text.charCodeAt(i);
    if (all > 127) this.length = at;
    return all <= 127;
  }

  /** Returns a view of the bytes, which is valid until the next change. */
  content(): Uint8Array {
    if (this.length > MAX_KEPT_VIEW) return this.bytes.subarray(0, this.length);
    return (this.#views[this.length] ??= this.bytes.subarray(0, this.length));
  }

  /** Empties the buffer, and releases the memory of a large one. */
  clear(): void {
    this.length = 0;
    if (this.bytes.length > 1 << 20) this.#resize(256, 0);
  }

  #resize(capacity: number, kept: number): void {
    const bytes = new Uint8Array(capacity);
    bytes.set(this.bytes.subarray(0, kept));
    this.bytes = bytes;
    this.#views = [];
    this.view = new DataView(bytes.buffer);
  }
}

export function utf8(text: string): Uint8Array {
  // UTF-8 would replace it, so that different keys became equal.
  if (/\p{Surrogate}/u.test(text)) throw invalid('a string', 'without a lone surrogate', text);
  return encoder.encode(text);
}

/** An array of each short length, for the characters of a string. */
const codesByLength = Array.from({ length: SHORT + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

export function textOf(bytes: Uint8Array, start: number, end: number): string {
  if (end - start <= SHORT) {
    const codes = codesByLength[end - start]!;
    let all = 0;
    for (let i = 0; i < codes.length; i++) all |= codes[i] = bytes[start + i]!;
    if (all <= 127) return String.fromCharCode(...codes);
  }
  return decoder.decode(bytes.subarray(start, end));
}

/** Compares in lexicographic order. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const common = Math.min(a.length, b.length);
  for (let i = 0; i < common; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
}

/** Unlike `instanceof`, this also recognises the arrays of other realms, such as that of Jest. */
export function isBytes(value: unknown): value is Uint8Array {
  return (
    value instanceof Uint8Array ||
    (ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array')
  );
}
