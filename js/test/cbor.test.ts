import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { cbor } from 'hamok';
import { nativeProgram } from './support/native.js';

const State = cbor.variants({
  Idle: null,
  Waiting: cbor.u16,
  Moving: cbor.tuple(cbor.i8, cbor.i8),
  Playing: cbor.struct({ room: cbor.u64 }),
});
const Player = cbor.struct({
  name: cbor.string,
  level: cbor.u32,
  score: cbor.f64,
  speed: cbor.f32,
  team: cbor.option(cbor.string),
  avatar: cbor.bytes,
  tags: cbor.byteArray,
  state: State,
});
type Tree = { children: Tree[] };
const Tree: cbor.Type<Tree> = cbor.struct({ children: cbor.array(cbor.lazy(() => Tree)) });

const player: cbor.Infer<typeof Player> = {
  state: { Playing: { room: 2 ** 40 } },
  tags: Uint8Array.of(1, 200),
  avatar: Uint8Array.of(1, 200),
  speed: 1.5,
  score: 2,
  level: 7,
  name: 'ada',
};

const example = <T>(type: cbor.Type<T>, value: NoInfer<T>) => ({
  type: type as cbor.Type<unknown>,
  value,
});
const { ascending, descending, array, tuple, option, bool, unit, string, u8 } = cbor;
/** The values of `engine/examples/native/cbor.rs`. */
// prettier-ignore
const EXAMPLES = {
  'unsigned': example(array(cbor.u64), [0, 23, 24, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1]),
  'signed': example(array(cbor.i64), [-1, -24, -25, -256, -257, -65_537, -(2 ** 32) - 1, 1 - 2 ** 53]),
  'large': example(tuple(cbor.bigU64, cbor.bigI64, cbor.bigU64), [2n ** 64n - 1n, -(2n ** 63n), 7n]),
  'floats': example(array(cbor.f64), [0, -0, 1, 0.1, Infinity, NaN]),
  'short floats': example(array(cbor.f32), [1, Math.fround(0.1), NaN]),
  'strings': example(array(string), ['', 'ada', '\ufeffgröße 🦀', 'x'.repeat(300)]),
  'simple': example(tuple(bool, bool, unit, option(u8), option(u8), string), [true, false, null, undefined, 1, 'é']),
  'states': example(array(State), ['Idle', { Waiting: 300 }, { Moving: [-1, 1] }]),
  'text keys': example(cbor.map(string, u8), new Map(['🦀', '\uff5e', 'b', 'aa'].map((key) => [key, 1]))),
  'tuple keys': example(cbor.map(tuple(cbor.i32, bool), unit), new Map<[number, boolean], null>([[[10, true], null], [[-3, true], null], [[10, false], null]])),
  'tree': example(Tree, { children: [{ children: [] }] }),
  'player': example(Player, player),
  'sorted': example(tuple(ascending(cbor.u16), descending(cbor.bigU64), descending(cbor.i8), ascending(cbor.bigI64)), [258, 2n ** 64n - 1n, -2, -(2n ** 63n)]),
  'sorted floats': example(tuple(array(descending(cbor.f64)), ascending(cbor.f32)), [[-1.5, 0, 2, Infinity], Math.fround(0.1)]),
  'sorted keys': example(cbor.map(descending(u8), unit), new Map([[1, null], [2, null]])),
};

test('the bytes of each type equal those of Rust', () => {
  const print = (what: string) => execFileSync(nativeProgram(), [what], { encoding: 'utf8' });
  const lines = (print('cbor') + print('sorted')).trim().split('\n');
  const encodings = new Map(lines.map((line) => line.split('=') as [string, string]));
  assert.deepEqual([...encodings.keys()], Object.keys(EXAMPLES));
  for (const [name, { type, value }] of Object.entries(EXAMPLES)) {
    assert.equal(Buffer.from(type.encode(value)).toString('hex'), encodings.get(name), name);
    assert.deepEqual(type.decode(Buffer.from(encodings.get(name)!, 'hex')), value, name);
  }
});

test('a wrong value is refused with its place', () => {
  const refuses = (change: object, message: RegExp) =>
    assert.throws(() => Player.encode({ ...player, ...change }), message);
  refuses({ level: 1.5 }, /level: expected an integer from 0 to 4294967295, but found 1.5/);
  refuses({ name: undefined }, /name: expected a string/);
  refuses({ name: 'half \ud83e' }, /lone surrogate/);
  refuses({ state: { Moving: [1, 128] } }, /state: Moving: 1: expected an integer/);
  refuses({ state: 'Waiting' }, /state: expected one of the variants/);
  const tree: Tree = { children: [] };
  tree.children.push(tree);
  assert.throws(() => Tree.encode(tree), /too deep/);
  assert.throws(() => cbor.u64.decode(cbor.bigU64.encode(2n ** 53n)), /expected an integer/);
});

test('a sorted number must fit its type, and equal ones have equal bytes', () => {
  const [byte, float] = [ascending(u8), ascending(cbor.f64)];
  assert.throws(() => byte.encode(256), /expected an integer from 0 to 255/);
  assert.throws(() => byte.decode(ascending(cbor.u16).encode(256)), /from 0 to 255/);
  assert.throws(() => byte.decode(cbor.bytes.encode(Uint8Array.of(1))), /expected 8 bytes/);
  assert.throws(() => float.encode(NaN), /has an order/);
  assert.throws(() => ascending(cbor.f32).decode(float.encode(0.1)), /of this type/);
  assert.throws(() => ascending(string as never), /only an integer or a float/);
  assert.deepEqual(float.encode(-0), float.encode(0));
});

test('a struct reads older and newer forms', () => {
  const Old = cbor.struct({ name: string });
  const New = cbor.struct({ team: option(string), name: string });
  assert.deepEqual(Old.decode(Player.encode(player)), { name: 'ada' });
  assert.deepEqual(New.decode(Old.encode({ name: 'ada' })), { name: 'ada' });
  assert.throws(() => Player.decode(Old.encode({ name: 'ada' })), /level is missing/);
  // serde writes a flattened struct without its length.
  assert.deepEqual(Old.decode(Buffer.from('bf646e616d656161ff', 'hex')), { name: 'a' });
});

test('the default codec returns what it was given', () => {
  const { encode, decode } = cbor.any;
  const edges = [0n, 7n, 2n ** 32n - 1n, 2n ** 32n, 2n ** 53n - 1n, 2n ** 53n, 2n ** 64n - 1n];
  // prettier-ignore
  const values = [
    null, undefined, true, false, -1, 0.5, NaN, -Infinity, 2 ** 32, -(2 ** 32) - 1, 2 ** 53, 'ä',
    7n, -(2n ** 32n), 2n ** 60n, edges, edges.map((it) => -1n - it),
    Uint8Array.of(1), new Date(0), new Date(8.64e15), [undefined], {},
    new Map<unknown, unknown>([['zoe', new Set([2, 1, 1n])], ['ada', 7n], [7n, 1], [7, 2]]),
    JSON.parse('{"__proto__": {"polluted": true}, "constructor": 1, "toJSON": 2}'),
  ];
  for (const value of values) {
    assert.deepEqual(decode(encode(value)), value);
    // Unlike `deepEqual`, this compares the order of a Map and a Set.
    assert.equal(inspect(decode(encode(value))), inspect(value));
  }

  const foreign = runInNewContext('[{ a: new Set([2, 1]) }, new Date(0), Uint8Array.of(1)]');
  assert.deepEqual(decode(encode(foreign)), structuredClone(foreign));
});

test('the default codec changes only what the manual lists', () => {
  const copyOf = (value: unknown) => cbor.any.decode(cbor.any.encode(value));
  assert.deepEqual(Object.keys(copyOf({ b: 1, c: undefined, a: 2 }) as object), ['a', 'b']);
  assert.deepEqual(copyOf([-0, new Array(1), { __proto__: null }]), [0, [undefined], {}]);
});

test('the default codec refuses any other value with a remedy', () => {
  const refuses = (value: unknown, message: RegExp) =>
    assert.throws(() => cbor.any.encode(value), message, inspect(value));
  class Player {
    name = 'ada';
  }
  // prettier-ignore
  const unsupported = [
    () => {}, Symbol(), /a/, new Error(), new Float32Array(1), new ArrayBuffer(1), Object(1),
    new Player(), new URL('ws://a'), { toJSON: () => 1 }, { [Symbol()]: 1 }, /a/.exec('a'),
    new (class extends Array {})(), new (class extends Map {})(), new (class extends Set {})(),
    new (class extends Date {})(), new (class extends Uint8Array {})(),
  ];
  for (const value of unsupported) refuses({ value }, /plain data, or use your own codec/);

  const circle: unknown[] = [];
  circle.push(circle);
  refuses(circle, /contains itself/);
  refuses({ data: Buffer.from('hi') }, /cbor\.withBuffers/);
  refuses(2n ** 32n, /cbor\.bigI64/);
  refuses(2n ** 64n, /cbor\.u128/);
  refuses('half \ud83e', /lone surrogate/);
  refuses(new Date(NaN), /Invalid time/);
});

test('declared types read a bigint of the default codec', () => {
  const bytes = cbor.any.encode([7n, -7n, 2n ** 40n, -(2n ** 40n)]);
  assert.deepEqual(array(cbor.bigI64).decode(bytes), [7n, -7n, 2n ** 40n, -(2n ** 40n)]);
  assert.deepEqual(array(cbor.i64).decode(bytes), [7, -7, 2 ** 40, -(2 ** 40)]);
});

test('damaged bytes cause an error, and neither a hang nor a crash', () => {
  const bytes = Player.encode(player);
  for (let at = 0; at < bytes.length; at++) {
    assert.throws(() => Player.decode(bytes.subarray(0, at)), TypeError);
    for (let byte = 0; byte < 256; byte++) {
      try {
        cbor.any.decode(bytes.map((old, i) => (i === at ? byte : old)));
      } catch (error) {
        assert(error instanceof TypeError, `${error}`);
      }
    }
  }
  assert.throws(() => cbor.any.decode(new Uint8Array(100_000).fill(0x81)), /nested too deeply/);
  assert.throws(() => u8.decode(Uint8Array.of(1, 2)), /bytes after/);
});

const native = (...args: string[]) =>
  execFileSync(nativeProgram(), args, { encoding: 'utf8' }).trim();
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');
const bytesOf = (hex: string) => Buffer.from(hex, 'hex');
type Nest = Nest[];
const Nest: cbor.Type<Nest> = array(cbor.lazy(() => Nest));

test('what Rust writes is read with its type, without one, and as an unknown field', () => {
  const lines = native('wide').split('\n');
  const encodings = new Map(lines.map((line) => line.split('=') as [string, string]));
  let nest: Nest = [];
  for (let depth = 1; depth < 256; depth++) nest = [nest];
  const examples = {
    chunks: example(string, `<${'é'.repeat(200)}|${'é'.repeat(200)}>`),
    u128: example(array(cbor.u128), [0n, 2n ** 64n - 1n, 2n ** 64n, 2n ** 128n - 1n]),
    i128: example(array(cbor.i128), [
      -(2n ** 127n),
      -(2n ** 64n) - 1n,
      -(2n ** 64n),
      -1n,
      2n ** 127n - 1n,
    ]),
    nest: example(Nest, nest),
  };
  for (const [name, { type, value }] of Object.entries(examples)) {
    const hex = encodings.get(name)!;
    assert.deepEqual(type.decode(bytesOf(hex)), value, name);
    assert.equal(`${cbor.any.decode(bytesOf(hex))}`, `${value}`, name);
    assert.deepEqual(cbor.struct({ a: u8 }).decode(bytesOf(`a26162${hex}616107`)), { a: 7 }, name);
    if (name.endsWith('128')) assert.equal(hexOf(type.encode(value)), hex);
  }
  assert(encodings.get('chunks')!.startsWith('7f'));
  // A key that is no string, an unknown tag, and a simple value.
  assert.deepEqual(cbor.struct({ a: u8 }).decode(bytesOf('a301d9fffff06162f8ff616107')), { a: 7 });
  assert.throws(() => cbor.bigU64.decode(cbor.u128.encode(2n ** 64n)), /expected a bigint/);
  assert.throws(() => ascending(cbor.u128), /up to 64 bits/);
});

test('Rust reads the deepest values, dates, sets and maps that TypeScript writes', () => {
  type Link = { next?: Link | undefined };
  const Link: cbor.Type<Link> = cbor.struct({ next: option(cbor.lazy(() => Link)) });
  const deepest = <T>(type: cbor.Type<T>, value: T, wrap: (inner: T) => T): string => {
    for (let hex = ''; ; value = wrap(value)) {
      try {
        hex = hexOf(type.encode(value));
      } catch (error) {
        assert(/too deep/.test(`${error}`) && hex.length >= 200, `${error}`);
        return hex;
      }
    }
  };
  const Mixed: cbor.Type<unknown> = cbor.lazy(
    () => (inner-- > 0 ? array(Mixed) : cbor.any) as never,
  );
  let inner = 0;
  const mixed = { ...Mixed, encode: (value: unknown) => ((inner = 200), Mixed.encode(value)) };
  let lists: unknown = [new Date(0), 2n ** 40n];
  for (let i = 0; i < 200; i++) lists = [lists];
  const values = {
    nest: deepest(Nest, [], (inner) => [inner]),
    link: deepest(Link, {}, (next) => ({ next })),
    untyped: deepest(cbor.any, 7n, (inner) => [inner]),
    ignored: deepest(mixed, lists, (inner) => [inner]),
    tagged: hexOf(cbor.any.encode([new Date(0), new Set([192, 7n]), new Map([[1n, true]])])),
  };
  for (const [name, hex] of Object.entries(values))
    assert.equal(native('reads', name, hex), 'true', name);
});

test('the 82 examples of RFC 8949 and RFC 7049 are read if they have a JavaScript value', () => {
  const date = new Date('2013-03-21T20:04:00Z');
  const [nested, letters] = [[1, [2, 3], [4, 5]], { a: 'A', b: 'B', c: 'C', d: 'D', e: 'E' }];
  const numbers = Array.from({ length: 25 }, (_, i) => i + 1);
  const items = '0102030405060708090a0b0c0d0e0f101112131415161718181819';
  // prettier-ignore
  const examples: Record<string, unknown> = {
    '00': 0, '01': 1, '0a': 10, 17: 23, 1818: 24, 1819: 25, 1864: 100, '1903e8': 1000, '1a000f4240': 1e6,
    '1b000000e8d4a51000': 1e12, '1bffffffffffffffff': 2n ** 64n - 1n, c249010000000000000000: 2n ** 64n,
    '3bffffffffffffffff': -(2n ** 64n), c349010000000000000000: -(2n ** 64n) - 1n,
    20: -1, 29: -10, 3863: -100, '3903e7': -1000,
    f90000: 0, f98000: -0, f93c00: 1, f93e00: 1.5, f97bff: 65_504, f90001: 2 ** -24, f90400: 2 ** -14,
    f9c400: -4, f97c00: Infinity, f97e00: NaN, f9fc00: -Infinity,
    fa47c35000: 100_000, fa7f7fffff: 2 ** 128 - 2 ** 104, fa7f800000: Infinity, fa7fc00000: NaN,
    faff800000: -Infinity, fb3ff199999999999a: 1.1, fb7e37e43c8800759c: 1e300, fbc010666666666666: -4.1,
    fb7ff0000000000000: Infinity, fb7ff8000000000000: NaN, fbfff0000000000000: -Infinity,
    f4: false, f5: true, f6: null, f7: undefined,
    c074323031332d30332d32315432303a30343a30305a: date, c11a514b67b0: date,
    c1fb41d452d9ec200000: new Date(+date + 500),
    d74401020304: Uint8Array.of(1, 2, 3, 4), d818456449455446: new TextEncoder().encode('dIETF'),
    d82076687474703a2f2f7777772e6578616d706c652e636f6d: 'http://www.example.com',
    40: Uint8Array.of(), 4401020304: Uint8Array.of(1, 2, 3, 4),
    60: '', 6161: 'a', 6449455446: 'IETF', '62225c': '"\\', '62c3bc': 'ü', '63e6b0b4': '水',
    '64f0908591': '\u{10151}',
    80: [], 83010203: [1, 2, 3], '8301820203820405': nested, [`9819${items}`]: numbers,
    a0: {}, a201020304: new Map([[1, 2], [3, 4]]), a26161016162820203: { a: 1, b: [2, 3] },
    '826161a161626163': ['a', { b: 'c' }], a56161614161626142616361436164614461656145: letters,
    '5f42010243030405ff': Uint8Array.of(1, 2, 3, 4, 5), '7f657374726561646d696e67ff': 'streaming',
    '9fff': [], '9f018202039f0405ffff': nested, '9f01820203820405ff': nested,
    '83018202039f0405ff': nested, '83019f0203ff820405': nested, [`9f${items}ff`]: numbers,
    bf61610161629f0203ffff: { a: 1, b: [2, 3] }, '826161bf61626163ff': ['a', { b: 'c' }],
    bf6346756ef563416d7421ff: { Fun: true, Amt: -2 },
  };
  const simpleValues = { f0: 16, f818: 24, f8ff: 255 };
  assert.equal(Object.keys({ ...examples, ...simpleValues }).length, 82);
  for (const [hex, value] of Object.entries(examples)) {
    assert.deepEqual(cbor.any.decode(bytesOf(hex)), value, hex);
  }
  for (const [hex, value] of Object.entries(simpleValues)) {
    const message = `the simple value ${value} is not supported`;
    assert.throws(() => cbor.any.decode(bytesOf(hex)), { message });
  }
  assert.throws(() => cbor.any.decode(bytesOf('c48221196ab3')), /the tag 4 is not supported/);
  assert.throws(() => cbor.any.decode(bytesOf('c06161')), /date is invalid/);
});

test('short and long strings are UTF-8, whatever their last character is', () => {
  for (const length of [0, 23, 24, 64, 65, 128, 129, 255, 256]) {
    for (const last of ['', '\x7f', '\x80', '\u0100', '🎲']) {
      const text = 'x'.repeat(length) + last;
      const [encoded, expected] = [cbor.any.encode(text), cbor.bytes.encode(Buffer.from(text))];
      // Only the major type differs.
      expected[0]! += 0x20;
      assert.deepEqual([encoded, cbor.any.decode(encoded)], [expected, text]);
    }
  }
});

test('a codec returns a Buffer, which has the bytes of a Uint8Array', () => {
  const data = Buffer.from('hi');
  const File = cbor.withBuffers<{ parts: Buffer[]; size: bigint }>();
  const copy: Buffer = cbor.buffer.decode(cbor.buffer.encode(data));
  assert.equal(copy.toString('base64'), 'aGk=');

  const file = { parts: [data], size: 2n };
  assert.deepEqual(File.decode(File.encode(file)), file);
  assert.deepEqual(cbor.any.encode({ ...file, parts: [new Uint8Array(data)] }), File.encode(file));
});
