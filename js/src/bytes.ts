import { invalid } from './error.js';

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Up to this length, a loop is faster than a call of the runtime. */
const SHORT = 32;

/** A buffer that grows. */
export class ByteWriter {
  bytes = new Uint8Array(256);
  view = new DataView(this.bytes.buffer);
  length = 0;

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

  /** Appends a string for which {@link utf8} has returned `undefined`. */
  ascii(text: string): void {
    const at = this.reserve(text.length);
    for (let i = 0; i < text.length; i++) this.bytes[at + i] = text.charCodeAt(i);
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
    this.view = new DataView(bytes.buffer);
  }
}

/** Encodes a string. Returns `undefined` for a short one that consists of ASCII. */
export function utf8(text: string): Uint8Array | undefined {
  let isPlain = text.length <= 4 * SHORT;
  for (let i = 0; isPlain && i < text.length; i++) isPlain = text.charCodeAt(i) < 128;
  if (isPlain) return undefined;
  // UTF-8 would replace it, so that different keys became equal.
  if (/\p{Surrogate}/u.test(text)) throw invalid('a string', 'without a lone surrogate', text);
  return encoder.encode(text);
}

export function textOf(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > SHORT) return decoder.decode(bytes.subarray(start, end));
  let text = '';
  for (let i = start; i < end; i++) {
    if (bytes[i]! > 127) return decoder.decode(bytes.subarray(start, end));
    text += String.fromCharCode(bytes[i]!);
  }
  return text;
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
