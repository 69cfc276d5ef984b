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

export function writeValue(to: ByteWriter, value: Value): void {
  if (typeof value === 'string') {
    const bytes = utf8(value);
    begin(to, TEXT, (bytes ?? value).length);
    if (bytes) to.append(bytes);
    else to.ascii(value);
  } else if (typeof value === 'number') {
    const at = to.reserve(9);
    to.bytes[at] = NUMBER;
    to.view.setFloat64(at + 1, value, true);
  } else if (value === undefined || typeof value === 'boolean') {
    to.byte(value === undefined ? NOTHING : value ? TRUE : FALSE);
  } else if (Array.isArray(value)) {
    begin(to, LIST, value.length);
    for (const item of value) writeValue(to, item);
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
  const read = (): Value => {
    const tag = bytes[at++];
    if (tag === NOTHING) return undefined;
    if (tag === FALSE || tag === TRUE) return tag === TRUE;
    if (tag === NUMBER) return view.getFloat64((at += 8) - 8, true);
    const length = view.getUint32(at, true);
    at += 4;
    if (tag === BYTES) return bytes.slice(at, (at += length));
    if (tag === TEXT) return textOf(bytes, at, (at += length));
    const items = [];
    for (let i = 0; i < length; i++) items.push(read());
    return items;
  };
  const values = [];
  while (at < end) values.push(read());
  return values;
}
