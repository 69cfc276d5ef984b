// Which values a server in Node.js accepts from limited clients whose types differ from its own.

import assert from 'node:assert/strict';
import { type HamokError, cbor } from 'hamok';
import { Rights } from 'hamok/node';
import { serve } from './client-port.js';
import { type World, scenario } from './support.js';

const Old = cbor.struct({ text: cbor.string });
const New = cbor.struct({ text: cbor.string, due: cbor.option(cbor.u32) });
const Point = cbor.struct({ y: cbor.f64, x: cbor.f64 });
const Numbers = cbor.struct({ text: cbor.string, large: cbor.u128, small: cbor.f32 });
const State = cbor.variants({ Open: New });

const MILK = { text: 'milk' };
const UNLIMITED = { atMost: Infinity };
const RAW = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };

const plain = cbor.any.encode;
const hex = (text: string): Uint8Array => Buffer.from(text.replaceAll(' ', ''), 'hex');
/** The field `text`, with an empty string. */
const TEXT = '6474657874 60';

type Case = [name: string, typeOfServer: unknown, value: Uint8Array];

const ACCEPTED: Case[] = [
  ['a missing optional field', New, Old.encode(MILK)],
  ['an unknown field without a value', Old, New.encode(MILK)],
  ['another order of fields', New, plain({ text: 'milk', due: 1 })],
  ['another order of floats', Point, plain({ x: 0.5, y: 1.5 })],
  ['an older item of an array', cbor.array(New), plain([MILK, MILK])],
  ['an older item of a tuple', cbor.tuple(cbor.u8, cbor.option(New)), plain([1, MILK])],
  ['an older value of a map', cbor.map(cbor.string, New), plain({ a: MILK })],
  ['an integer with the width of its type', cbor.array(cbor.i32), hex('82 1a00000001 390001')],
  ['a bigint without a declared type', cbor.array(cbor.bigI64), plain([7n, -7n, 2n ** 60n])],
  ['a value without a declared type', cbor.tuple(cbor.any), plain([new Set([2n ** 40n, 7n])])],
  ['an older variant', State, plain({ Open: MILK })],
  ['an older inner struct', cbor.struct({ todo: cbor.lazy(() => New) }), plain({ todo: MILK })],
];

const WITH_UNKNOWN_FIELDS: Case[] = [
  ['an unknown number', Old, New.encode({ text: 'milk', due: 1 })],
  ['unknown numbers of other sizes', Old, Numbers.encode({ ...MILK, large: 2n ** 99n, small: 1 })],
  ['an unknown inner object', cbor.array(Old), plain([{ ...MILK, more: { tags: ['a', null] } }])],
];

const DENIED: Case[] = [
  ['a missing required field', New, plain({ due: 1 })],
  ['a field of another type', New, plain({ ...MILK, due: 'today' })],
  ['an integer for a float', Point, plain({ x: 1, y: 1.5 })],
  ['an integer that is wider than its type', cbor.array(cbor.u16), hex('81 1a00000001')],
  ['a repeated field', New, hex(`a2 ${TEXT} ${TEXT}`)],
  ['a field that is repeated with a longer head', New, hex(`a3 ${TEXT} 63647565 01 7803647565 f6`)],
  ['a repeated key of a map', cbor.map(cbor.u8, cbor.u8), hex('a2 01 01 01 01')],
  ['a variant with a longer head', State, hex(`b801 644f70656e a1 ${TEXT}`)],
  ['a tuple without a length', cbor.tuple(New), hex(`9f a1 ${TEXT} ff`)],
  ['a number as the name of a field', Old, hex(`a2 ${TEXT} 00 f6`)],
  ['an unknown field with a malformed text', Old, hex(`a2 ${TEXT} 617a 7f01ff`)],
  ['an unknown field with invalid UTF-8', Old, hex(`a2 ${TEXT} 617a 61ff`)],
  ['an unknown field with a simple value', Old, hex(`a2 ${TEXT} 617a e0`)],
  ['an unknown field with a tag', Old, plain({ ...MILK, dates: [new Date(0)] })],
];

/** Tries all cases, and checks that the server accepts exactly these. */
async function assertAccepts(world: World, user: Rights, expected: Case[]): Promise<void> {
  const { hamok, admit } = await serve(world);
  const cases = [...ACCEPTED, ...WITH_UNKNOWN_FIELDS, ...DENIED];

  let rights = user;
  for (const [queueId, type] of cases) {
    const codec = type as cbor.Type<unknown>;
    rights = rights.push(hamok.createQueue({ queueId, codec }), UNLIMITED);
  }
  const client = await admit(rights);

  const accepted: string[] = [];
  for (const [queueId, , value] of cases) {
    try {
      await client.createQueue({ queueId, codec: RAW }).push(value);
      accepted.push(queueId);
    } catch (error) {
      assert.match((error as HamokError).message, /WrongType/);
    }
  }

  const names = expected.map(([name]) => name);
  assert.deepEqual(accepted, names);
}

scenario('a value may have an older or a newer form, but no unknown data', [], async (world) => {
  await assertAccepts(world, Rights.user('ada'), ACCEPTED);
});

scenario('rights can allow the unknown fields that every program can read', [], async (world) => {
  const user = Rights.user('ada').allowUnknownFields();
  await assertAccepts(world, user, [...ACCEPTED, ...WITH_UNKNOWN_FIELDS]);
});

scenario('each right accepts an older value, but a key has only one form', [], async (world) => {
  const { hamok, admit } = await serve(world);
  type Events = { added: [typeof MILK] };
  const todos = hamok.createMap({ mapId: 'todos', keyCodec: cbor.u8, valueCodec: New });
  const byTodo = hamok.createMap({ mapId: 'byTodo', keyCodec: New, valueCodec: cbor.u8 });
  const payloadsCodec = { added: cbor.tuple(New) };
  const page = await admit(
    Rights.user('ada')
      .write(todos, UNLIMITED)
      .write(byTodo, UNLIMITED)
      .push(hamok.createJobs({ jobsId: 'jobs', codec: New }), UNLIMITED)
      .lock(hamok.createLock({ lockId: 'lock', codec: New }), UNLIMITED)
      .publish(hamok.createEmitter<Events>({ emitterId: 'events', payloadsCodec })),
  );

  const oldTodos = page.createMap({ mapId: 'todos', valueCodec: Old });
  await oldTodos.set(1, { text: 'tea' });
  assert(await oldTodos.updateIf(1, MILK, { text: 'tea' }));
  assert(await todos.removeIf(1, MILK));

  await page.createJobs({ jobsId: 'jobs', codec: Old }).push(MILK);
  await page.createLock({ lockId: 'lock', codec: Old }).withLock(() => {}, { value: MILK });
  await page.createEmitter<Events>({ emitterId: 'events' }).publish('added', MILK);

  const withOldKey = page.createMap({ mapId: 'byTodo', keyCodec: Old }).set(MILK, 1);
  await assert.rejects(withOldKey, { code: 'Denied', message: /WrongType/ });
});

scenario('a bigint has only one form in a key without a declared type', [], async (world) => {
  const { hamok, admit } = await serve(world);
  const types = { keyCodec: cbor.any, valueCodec: cbor.any };
  const page = await admit(
    Rights.user('ada')
      .writeKey(hamok.createMap({ mapId: 'one', ...types }), 7n)
      .write(hamok.createMap({ mapId: 'all', ...types }), UNLIMITED),
  );

  await page.createMap({ mapId: 'one' }).set(7n, 7n);
  const withFormOfValue = page.createMap({ mapId: 'all', keyCodec: RAW }).set(plain(7n), 1);
  await assert.rejects(withFormOfValue, { code: 'Denied', message: /WrongType/ });
});
