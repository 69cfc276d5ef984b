// Runs the table of values and rights that the server in Rust also passes. Its comments explain its format.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Hamok, type HamokError, type HamokMap, cbor } from 'hamok';
import { Rights } from 'hamok/node';
import { serve } from './client-port.js';
import { PACKAGE, scenario } from './support.js';

type Key = [room: string, name: string];

const TABLE = join(PACKAGE, '../tests/collections/clients/values_and_rights.txt');
const TYPES = {
  point: cbor.struct({ x: cbor.u16, y: cbor.u16, note: cbor.option(cbor.string) }),
  text: cbor.string,
  float: cbor.f64,
  states: cbor.array(cbor.variants({ Idle: null, Busy: cbor.u8 })),
};
const RAW = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };

scenario('each value has its outcome', [], async (world) => {
  const { hamok, admit } = await serve(world);
  let rights = Rights.user('ada').allowUnknownFields();
  for (const [mapId, type] of Object.entries(TYPES)) {
    const valueCodec = type as cbor.Type<unknown>;
    rights = rights.write(hamok.createMap({ mapId, keyCodec: cbor.u8, valueCodec }), { atMost: 1 });
  }
  const client = await admit(rights);

  for (const [mapId, text, expected, description] of rows('value')) {
    const map = client.createMap({ mapId, valueCodec: RAW });
    assert.equal(await outcomeOf(map.set(0, bytesOf(text))), expected, description);
    map.close();

    // A page without a codec must be able to read it, too.
    if (expected === 'Stored') cbor.any.decode(bytesOf(text));
  }
});

scenario('overlapping rights have their outcome in both orders', [], async (world) => {
  const { hamok, admit } = await serve(world);

  for (const [listed, existing, written, expected, description] of rows('rights')) {
    for (const order of [wordsOf(listed), wordsOf(listed).reverse()]) {
      const notes = openNotes(hamok, cbor.string);
      await Promise.all([notes.clear(), notes.buildIndex(), notes.setAll(entriesOf(existing))]);
      notes.close();

      let rights = Rights.user(description);
      for (const right of order) rights = permit(rights, hamok, right);

      const client = await admit(rights);
      const call = client.createMap({ mapId: 'notes' }).setAll(entriesOf(written));
      assert.equal(await outcomeOf(call), expected, `${description}: ${order}`);
      await client.close();
    }
  }
});

function rows(kind: string): [string, string, string, string, string][] {
  const lines = readFileSync(TABLE, 'utf8').split('\n');
  const found = lines.filter((line) => line.startsWith(`${kind} |`));
  assert(found.length > 0);
  return found.map((line) => line.split(/ *\| */).slice(1) as never);
}

function wordsOf(text: string): string[] {
  return text.split(' ').filter(Boolean);
}

function bytesOf(text: string): Uint8Array {
  const digits = text.replace(/(\w+)\*(\d+)/g, (_, part: string, count) => part.repeat(count));
  return Buffer.from(digits.replaceAll(' ', ''), 'hex');
}

function entriesOf(keys: string): [Key, string][] {
  return wordsOf(keys).map((key) => [key.split('/') as Key, 'note']);
}

function openNotes(hamok: Hamok, type: unknown): HamokMap<Key, unknown> {
  const keyCodec = cbor.tuple(cbor.string, cbor.string);
  return hamok.createMap({ mapId: 'notes', keyCodec, valueCodec: type as cbor.Type<unknown> });
}

function permit(rights: Rights, hamok: Hamok, right: string): Rights {
  const [keys, suffix] = right.split('+') as [string, string?];
  const [subject, most] = keys.split(':') as [string, string?];
  const owned = suffix === 'owned';

  const notes = openNotes(hamok, suffix === 'float' ? cbor.f64 : cbor.string);
  try {
    if (most === undefined) return rights.writeKey(notes, subject.split('/') as Key, { owned });
    const target = subject === '*' ? notes : notes.prefix(subject);
    return rights.write(target, { owned, atMost: Number(most) });
  } finally {
    notes.close();
  }
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'Stored',
    ({ message }: HamokError) => /denied \((\w+)/.exec(message)?.[1] ?? message,
  );
}
