// The values that pass between TypeScript and the engine. `engine/src/value.rs` has the format.

import { ByteWriter, isBytes, textOf, utf8 } from '../bytes.js';
import { invalid } from '../error.js';

export type Value = undefined | boolean | number | Uint8Array | string | readonly Value[];

const NOTHING = 0;
const FALSE = 1;
const TRUE = 2;
const NUMBER = 3;
const BYTES = 4;
const TEXT = 5;
const LIST = 6;

/** A word is a text in ASCII of at most this length, such as a command or the id of a node. */
const MAX_WORD = 32;

export function writeValue(to: ByteWriter, value: Value): void {
  if (typeof value === 'string') {
    const start = to.length;
    begin(to, TEXT, value.length);
    if (to.ascii(value)) return;
    const bytes = utf8(value);
    to.length = start;
    begin(to, TEXT, bytes.length);
    to.append(bytes);
  } else if (typeof value === 'number') {
    const at = to.reserve(9);
    to.bytes[at] = NUMBER;
    to.view.setFloat64(at + 1, value, true);
  } else if (value === undefined || typeof value === 'boolean') {
    to.byte(value === undefined ? NOTHING : value ? TRUE : FALSE);
  } else if (Array.isArray(value)) {
    begin(to, LIST, value.length);
    for (let i = 0; i < value.length; i++) writeValue(to, value[i]);
  } else if (isBytes(value)) {
    begin(to, BYTES, value.length);
    to.append(value);
  } else {
    throw invalid('an argument', 'a string, a number or a Uint8Array', value);
  }
}

/** Writes the command for a call, up to its request. */
export function writeCallHead(to: ByteWriter, id: number, timeout: number | undefined): void {
  begin(to, LIST, 4);
  writeValue(to, 'call');
  writeValue(to, id);
  writeValue(to, timeout);
}

function begin(to: ByteWriter, tag: number, length: number): void {
  const at = to.reserve(5);
  to.bytes[at] = tag;
  to.view.setUint32(at + 1, length, true);
}

/** Reads the values between two positions. They share no memory with `bytes`. */
export function readValues(bytes: Uint8Array, view: DataView, at: number, end: number): Value[] {
  const values = [];
  for (position = at; position < end;) values.push(readValue(bytes, view));
  return values;
}

/** Where {@link readValue} continues. */
let position = 0;

function readValue(bytes: Uint8Array, view: DataView): Value {
  const tag = bytes[position++];
  if (tag === NOTHING) return undefined;
  if (tag === FALSE || tag === TRUE) return tag === TRUE;
  if (tag === NUMBER) return view.getFloat64((position += 8) - 8, true);
  const length = view.getUint32(position, true);
  const start = (position += 4);
  if (tag === BYTES) return bytes.slice(start, (position += length));
  if (tag === TEXT) return readText(bytes, start, (position += length));
  const items = new Array<Value>(length);
  for (let i = 0; i < length; i++) items[i] = readValue(bytes, view);
  return items;
}

/** The latest words, by a hash. To build them anew, and then to compare them, is slow. */
const words = new Array<string>(256).fill('');

function readText(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > MAX_WORD) return textOf(bytes, start, end);
  let hash = 0;
  for (let i = start; i < end; i++) hash = (hash * 31 + bytes[i]!) & 0xff;
  const word = words[hash]!;
  let isEqual = word.length === end - start;
  for (let i = 0; isEqual && i < word.length; i++)
    isEqual = word.charCodeAt(i) === bytes[start + i];
  if (isEqual) return word;
  const text = textOf(bytes, start, end);
  // Only ASCII has as many characters as bytes. As the key of a property, a text compares fastest.
  return text.length === end - start ? (words[hash] = Object.keys({ [text]: 0 })[0]!) : text;
}
