// Replays transcripts of the Rust client, which `engine/examples/native/clients.rs` records. For the same times and
// inputs, the state machine must send the same bytes, and have the same replies, events, timers and local reads.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { any } from '../../src/cbor/any.js';
import { Reader, TEXT } from '../../src/cbor/format.js';
import type { ClientEvent, ClientOutput } from '../../src/client/machine/io.js';
import { Machine } from '../../src/client/machine/machine.js';
import type { Timeout } from '../../src/client/machine/request.js';
import { encodeFollow, followOfKey, followOfRange } from '../../src/client/protocol/follow.js';
import { keyOf } from '../../src/client/protocol/keys.js';
import { type Outcome, done } from '../../src/client/protocol/outcome.js';
import { read } from '../../src/client/reads.js';
import { Arguments, collectionCall } from '../../src/client/calls/call.js';
import { takeBoundaries } from '../../src/client/calls/ranges.js';
import { requestOf } from '../../src/client/calls/convert.js';
import { ownShapes } from '../../src/client/calls/shapes.js';
import { type TypedRequest, decodeAnswer } from '../../src/client/calls/typed.js';
import type { Value } from '../../src/engine/values.js';
import { nativeProgram, runs } from '../support/native.js';

const RUNS = Number(process.env['HAMOK_CLIENT_REPLAYS'] ?? 16);
const TICK = 50;
const REPORTS = ['Reconnected', 'LeaseLost', 'Refused', 'UserChanged'];

type Item = [string, ...Value[]];
type Step = [
  now: number,
  inputs: Item[],
  outputs: Item[],
  next: number,
  until: number,
  view: Value,
];
type Entry = [Uint8Array, Uint8Array];

/** The random numbers of `Link` in Rust. */
function drawOf(seed: number): (bound: number) => number {
  const mix = (state: bigint, number: bigint) => {
    let it = BigInt.asUintN(64, (state ^ number) + 0x9e3779b97f4a7c15n);
    it = BigInt.asUintN(64, (it ^ (it >> 30n)) * 0xbf58476d1ce4e5b9n);
    it = BigInt.asUintN(64, (it ^ (it >> 27n)) * 0x94d049bb133111ebn);
    return it ^ (it >> 31n);
  };
  let state = mix(1n, BigInt(seed));
  return (bound) => Number((state = mix(state, 1n)) % BigInt(Math.max(bound, 1)));
}

class Replay {
  readonly machine: Machine;
  /** The map and the queue, as a listener would copy them. */
  map = new Map<string, number>();
  queue: number[] = [];
  /** The variants and the cases that have occurred. */
  readonly seen = new Set<string>();
  /** What the replies of this step have reported. */
  readonly #replies: Item[] = [];
  /** Those of the frames that are not complete. */
  #pieces: Record<'sent' | 'received', Uint8Array[]> = { sent: [], received: [] };

  constructor(seed: number) {
    this.machine = new Machine({ urls: ['wss://a:1', 'wss://b:1'] }, 50 * TICK, drawOf(seed));
  }

  step([now, inputs, expected, next, until, view]: Step): void {
    const { machine } = this;
    for (const input of inputs) this.#accept(now, input);
    const due = machine.advance(now);
    const outputs = machine.outbox.take();
    const actual = outputs.flatMap((it) => this.#describe(it));
    const isReload = expected.some(([name]) => name === 'restored');
    if (isReload && expected.some(([name]) => name === 'ready')) this.seen.add('a reload');
    // After a reload, TypeScript emits the differences. The copies check those.
    const isCompared = ([name]: Item) => name !== 'restored' && !(isReload && name === 'changed');
    assert.deepEqual(actual.filter(isCompared), expected.flatMap(eventOf).filter(isCompared));
    assert.deepEqual([due, machine.certainty.until, this.#view(now)], [next, until, view]);
    this.#checkCopies(outputs);
  }

  #accept(now: number, [name, first, ticks, call]: Item): void {
    const { machine } = this;
    switch (name) {
      case 'opened':
        return machine.accept(now, { type: 'Opened', token: first as string });
      case 'token':
        return machine.accept(now, { type: 'Token', token: first as string });
      case 'received':
        return machine.accept(now, {
          type: 'Received',
          frame: this.#note(first as Uint8Array, 'received'),
        });
      case 'closed':
        return machine.accept(now, { type: 'Closed', reason: '' });
      case 'resumed':
        return machine.accept(now, { type: 'Resumed' });
      default:
        return this.#request(now, first, timeoutOf(ticks), call as Item);
    }
  }

  #request(now: number, id: Value, timeout: Timeout, call: Item): void {
    const request = recordedRequest(call);

    const onReply = (outcome: Outcome): void => {
      if (outcome.type === 'Done') decodeAnswer(request, outcome.answer);
      const reason = outcome.type === 'Done' ? '' : outcome.reason.name;
      this.seen.add(`${outcome.type} ${reason}`);
      this.#replies.push(['reply', id, outcome.type, reason]);
    };

    if (request.isEmpty) this.machine.outbox.reply(onReply, done('Values', []));
    else this.machine.accept(now, { type: 'Request', request, timeout, onReply });
  }

  #describe(output: ClientOutput): Item[] {
    switch (output.type) {
      case 'Connect':
        this.seen.add(output.url);
        return [['connect', output.url.replace('wss://', '')]];
      case 'TokenNeeded':
        return [['token needed']];
      case 'Send':
        return [['send', this.#note(output.frame, 'sent')]];
      case 'Close':
        this.#pieces = { sent: [], received: [] };
        this.seen.add(`close ${output.reason.name}`);
        return [['close', output.reason.name]];
      case 'Ready':
        this.seen.add(`version ${this.machine.terms.version}`);
        return [['ready']];
      case 'Reply':
        output.onReply(output.outcome);
        return this.#replies.splice(0);
      case 'Event':
        return this.#describeEvent(output.event);
    }
  }

  #describeEvent(event: ClientEvent): Item[] {
    if (event.type === 'Changed') return [['changed', event.name, event.change.name]];
    if (event.type === 'Emitted') return [['emitted', event.name]];

    this.seen.add(event.type);
    return REPORTS.includes(event.type) ? [['report', event.type]] : [];
  }

  #read<T>(...question: Value[]): T[] | undefined {
    // Most of the time would go into the stacks of these errors.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    try {
      return read(this.machine, collectionCall(question)) as T[];
    } catch (error) {
      assert.match((error as { code: string }).code, /NotFollowed|NotForClients/);
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  }

  #prefix(first: number): Entry[] | undefined {
    const prefix = Uint8Array.of(0x82, first);
    return this.#read<Entry[]>(
      'range',
      'm',
      'from',
      prefix,
      undefined,
      undefined,
      false,
      0,
      Infinity,
    )?.[0];
  }

  #view(now: number): Value {
    const { mirror, certainty, moment } = this.machine;
    const entry = ([key, value]: Entry) => [key[1], key[2], lengthOf(value)];
    const own = (name: string) =>
      [...mirror.ownRequests.values()]
        .filter((request) => request.name === name)
        .sort((a, b) => a.index - b.index);
    // The view of Rust counts whole ticks.
    const isCertain = certainty.until - now >= TICK;
    const time = certainty.groupTime(now, moment, TICK);
    return [
      this.#read<Entry>('map', 'm', 'entries')?.map(entry),
      this.#prefix(0)?.map(entry),
      this.#prefix(1)?.map(entry),
      [0, 1, 2, 3].map((key) =>
        this.#read<Value>('map', 'm', 'has', any.encode([key >> 1, key & 1])),
      ),
      this.#read<Value>('queue', 'q', 'values')?.map(lengthOf),
      this.#read<Item>('lock', 'lock', 'holders')?.map(([id]) => id),
      this.#read<Item>('leases', 'l', 'entries')?.map(([id]) => id),
      own('lock').map(({ index, grantedAt }) => [
        index,
        grantedAt && isCertain ? [this.machine.terms.group, grantedAt, 0] : undefined,
      ]),
      own('j').map(({ index }) => {
        const job = mirror.shownJob(index, certainty);
        return [
          index,
          job && [job.id, job.attempts, Math.max(job.deadline - time, 0), job.pusher, job.isAsked],
        ];
      }),
      this.#details(),
    ];
  }

  #details(): Value {
    const ticksLeft = (key: number): Value => {
      const time: unknown = this.#read('map', 'm', 'timeLeft', any.encode([key >> 1, key & 1]));
      return typeof time === 'number' ? time / TICK : undefined;
    };
    const subscriptions = this.#read<Item>('emitter', 'e', 'subscriptions');
    return [
      this.machine.mirror.tables.get('m')?.details && [0, 1, 2, 3].map(ticksLeft),
      this.#read<Value>('lock', 'lock', 'waiting'),
      this.#read<Value>('jobs', 'j', 'counts'),
      this.#read('schedule', 's', 'keys')?.length,
      subscriptions?.map(([, subscriber, metadata]) => [subscriber, lengthOf(metadata)]),
    ];
  }

  #checkCopies(outputs: ClientOutput[]): void {
    const events = outputs.flatMap((output) => (output.type === 'Event' ? [output.event] : []));
    for (const event of events) {
      if (event.type !== 'Changed') continue;
      const type = event.change.name;
      const [first, ...values] = event.change.args;
      if (event.name === 'q') {
        if (type === 'add') this.queue.push(lengthOf(first));
        else this.queue.splice(0, { remove: 1, clear: Infinity }[type] ?? 0);
      } else if (event.name !== 'm') continue;
      else if (type === 'clear') this.map.clear();
      else if (type === 'insert' || type === 'update')
        this.map.set(`${first}`, lengthOf(values.at(-1)));
      else this.map.delete(`${first}`);
    }
    const items = this.machine.mirror.tables.get('m')?.items.values() ?? [];
    const map = new Map(Array.from(items, ({ label, value }) => [`${label}`, lengthOf(value)]));
    const queue = this.#read<Value>('queue', 'q', 'values')?.map(lengthOf) ?? [];
    // The end of a follow has no events.
    if (events.some((event) => event.type === 'Unfollowed')) {
      this.map = map;
      this.queue = queue;
    }
    assert.deepEqual([this.map, this.queue], [map, queue]);
  }

  /** Collects the names of the variants in a frame. */
  #note(frame: Uint8Array, direction: 'sent' | 'received'): Uint8Array {
    const visit = (value: unknown): void => {
      if (typeof value === 'string') this.seen.add(value);
      if (!Array.isArray(value)) return;
      for (const element of value) visit(element);

      const [name, bytes, isLast] = value;
      if (name !== 'Piece') return;
      this.#pieces[direction].push(bytes);
      if (isLast) this.#note(Buffer.concat(this.#pieces[direction].splice(0)), direction);
    };
    // The recorder damages a connection with a frame of one byte.
    for (const from = new Reader(frame); from.at + 1 < frame.length;) visit(any.read(from));
    return frame;
  }
}

/** `engine/examples/native/client_calls.rs` describes its calls in these three forms. */
function recordedRequest(call: Item): TypedRequest {
  const decode = (): void => {};
  if (call[0] === 'method') {
    const [, needsLease, method] = call;
    return { method, needsLease, shapes: shapesOf(method), decode } as unknown as TypedRequest;
  }
  if (call[0] === 'follow') {
    const [, isWanted, keys] = call as [string, boolean, Uint8Array | Value[]];
    const follow = Array.isArray(keys)
      ? followOfRange('m', takeBoundaries(new Arguments(keys)))
      : followOfKey('m', keyOf(keys));
    return { method: ['Follow', encodeFollow(follow), ['Map'], isWanted], decode };
  }
  return requestOf(collectionCall(call), (time) => time);
}

function shapesOf(method: Value): ReturnType<typeof ownShapes> {
  const words = (method as Value[]).flat(2);
  if (words.includes('Acquire'))
    return ownShapes({ kind: 'lock', name: 'lock', method: 'acquire' });
  // Only Rust has a claim without a worker. It states the same shape as a push.
  return words.includes('Claim') ? ownShapes({ kind: 'jobs', name: 'j', method: 'push' }) : [];
}

/** Returns the length of a string in CBOR. To decode the long ones in each step is slow. */
const lengthOf = (value: Value): number => Number(new Reader(value as Uint8Array).head(TEXT));

const timeoutOf = (ticks: Value): Timeout => (typeof ticks === 'number' ? ticks * TICK : 'Default');

const withHyphens = (name: string): string => name.replace(/\B[A-Z]/g, '-$&').toLowerCase();

/** Names a change of Rust as the package does. */
function eventOf(output: Item): Item[] {
  const [name, collection, kind, type] = output as string[];
  if (name !== 'changed') return [output];
  if (kind === 'Jobs' && /Claimed|Released|Retried|Removed/.test(type!)) return [];
  return [[name, collection, { Dropped: 'clear', Expired: 'expire' }[kind!] ?? withHyphens(type!)]];
}

/** Returns the variants of each enum of the protocol. */
function enumsOfRust(): Map<string, string[]> {
  const source = (name: string) =>
    readFileSync(new URL(`../../../${name}`, import.meta.url), 'utf8');
  const code = source('src/protocol/data.rs') + source('src/protocol/frames.rs');
  const tables = Array.from(code.matchAll(/^enums! \{\n(.*?)^\}/gms), (it) => it[1]).join('');
  const enums = tables.split(/^ {4}(?=\w)/m).filter(Boolean);
  const namesIn = (text: string) => text.replace(/except .*| as \w+/g, '').match(/\b[A-Z]\w+/g)!;
  return new Map(enums.map(namesIn).map(([name, ...variants]) => [name!, variants]));
}

const REASONS = ['Refusal', 'NotExecuted', 'Unknown', 'Goodbye'];
/** The package has no call and no event for these. A message shows a `Denial` by its name. */
const UNUSED =
  `RemoteCommand RemoteOperation RemoteQuery RemoteOutcome RemoteAnswer RemoteMap RemoteRead Remote
  RemoteFailed Submit OpenSession Import DropIfEmpty Never UpdateIfVersion ContainsEither Within Exists
  HasContents Usable Denial Retried Removed Progress TimeLeft ForgetShape WithinCbor`.split(/\s+/);
/** These show the paths that no single variant shows. */
const CASES =
  `a reload, OwnershipLost, close Malformed, close TimedOut, close Unauthorized, close Expired,
  NotExecuted TimedOut, NotExecuted TooLarge, NotExecuted Denied, Unknown TimedOut, Unknown SessionExpired,
  Refused WrongKind, version 1, version 2, wss://c:1, close TokenTooLong, Reconnected, LeaseLost,
  NotExecuted Replaced,
  NotExecuted ClientRefused, NotExecuted UserChanged, Unknown UserChanged`.split(/,\s+/);

test(`the clients of ${RUNS} runs behave as those of Rust, and use the whole protocol`, async (t) => {
  const recorder = spawn(nativeProgram(), ['clients', `${RUNS}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(recorder, 'close');
  t.after(() => recorder.kill());
  const [seen, count] = [new Map<string, number>(), { clients: 0, steps: 0 }];
  for await (const [seed, ...steps] of runs(recorder.stdout)) {
    const replay = new Replay(seed as number);
    for (const step of steps as Step[]) {
      try {
        replay.step(step);
      } catch (error) {
        t.diagnostic(`client ${seed} at ${step[0]} ms`);
        throw error;
      }
    }
    for (const name of replay.seen) seen.set(name, (seen.get(name) ?? 0) + 1);
    count.clients++;
    count.steps += steps.length;
  }
  assert.deepEqual([await ended, count.clients], [[0, null], 2 * RUNS]);
  const used = [...enumsOfRust()].filter(([name]) => ![...REASONS, ...UNUSED].includes(name));
  const wanted = [...used.flatMap(([, variants]) => variants), ...CASES];
  assert(wanted.length > 150);
  const rare = [...seen].filter(([name, clients]) => clients < 6 && wanted.includes(name));
  t.diagnostic(JSON.stringify({ ...count, rare: Object.fromEntries(rare) }));
  assert.deepEqual(
    wanted.filter((name) => !seen.has(name) && !UNUSED.includes(name)),
    [],
  );
});

test('each reason of the protocol is an `ErrorCode`', () => {
  const codes = readFileSync(new URL('../../src/error.ts', import.meta.url), 'utf8');
  const reasons = REASONS.flatMap((name) => enumsOfRust().get(name)!);
  assert.deepEqual(
    reasons.filter((name) => !codes.includes(`| '${name}'`)),
    [],
  );
});
