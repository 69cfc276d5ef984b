// Among many follows and stores, a change reaches those that have its key, and visits no others. Nor does a deadline.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ByteWriter } from '../../src/bytes.js';
import type { Machine } from '../../src/client/machine/machine.js';
import { SpanIndex } from '../../src/client/machine/span-index.js';
import type { Span } from '../../src/client/protocol/spans.js';
import { Watchers } from '../../src/client/watchers.js';
import { Backlog } from '../../src/engine/backlog.js';
import { Group } from '../support/group.js';
import { Gateway, type Message, done, insert } from './mock-gateway.js';

test('an index of spans agrees with a list', () => {
  let state = 1;
  const draw = (bound: number): number => (state = (state * 48_271) % 0x7fff_ffff) % bound;
  const drawSpan = (): Span => {
    const start = draw(60);
    return { start: String.fromCharCode(start), end: String.fromCharCode(start + 1 + draw(5)) };
  };

  const index = new SpanIndex<Span>();
  const all = new Map<Span, () => void>();
  for (let step = 0; step < 1000; step++) {
    const span = drawSpan();
    all.set(span, index.add(span, span));
    if (draw(3) > 0) {
      const [removed, remove] = [...all][draw(all.size)]!;
      remove();
      all.delete(removed);
    }

    const { start, end } = drawSpan();
    const expected = [...all.keys()].filter((other) => other.start < end && start < other.end);
    const found = index.find({ start, end });
    assert(found.length === expected.length && expected.every((other) => found.includes(other)));
  }
});

test('a change is no work for the stores of other collections', async (t) => {
  const gateway = new Gateway(t);
  await gateway.admit('ada');
  const shown: unknown[] = [];
  for (const mapId of ['map', 'map2']) {
    const store = gateway.client.watch(gateway.client.createMap({ mapId }));
    store.subscribe(({ data }) => data?.length && shown.push(mapId));
    await gateway.answer(['Flag', true], ['Contents', [mapId, new Uint8Array()], null]);
  }

  // Each check of a store looks for its table.
  const lookups = t.mock.method(Map.prototype, 'get');
  await gateway.update(['Change', [10, 'map', insert(1, 1), null]]);
  const names = lookups.mock.calls.map((call): unknown => call.arguments[0]);
  lookups.mock.restore();

  assert.deepEqual([shown, names.includes('map'), names.includes('map2')], [['map'], true, false]);
});

test('a collection emits `missed` when its contents arrive again', async (t) => {
  const gateway = new Gateway(t);
  await gateway.admit('ada');
  const missed = t.mock.fn();
  const jobs = gateway.client.createJobs({ jobsId: 'jobs' }).on('missed', missed);
  const contents: Message = ['Contents', ['jobs', new Uint8Array()], null];

  void gateway.client.follow(jobs);
  await gateway.answer(['Flag', true], contents);
  assert.equal(missed.mock.callCount(), 0);
  await gateway.update(contents);
  assert.equal(missed.mock.callCount(), 1);
});

test('a deadline is no work for other waiters and sleeps', () => {
  const machine = { mirror: { changedRequests: new Set() }, certainty: { until: 0 } };
  const watchers = new Watchers(machine as Machine);
  let called: string[] = [];
  watchers.add(() => called.push('waiter'), 1);
  watchers.add(() => called.push('sleep'), 'Nothing', 30);
  const remove = watchers.add(() => called.push('removed'), 'Nothing', 10);
  watchers.add(() => called.push('job'), 2, 10);
  remove();
  assert.equal(watchers.run(0, false), 10);

  called = [];
  assert.deepEqual([watchers.run(10, false), watchers.run(30, false)], [30, Infinity]);
  assert.deepEqual(called, ['job', 'sleep']);
});

test('waiters whose results are lost together share one search', async (t) => {
  const gateway = new Gateway(t);
  const lock = gateway.client.createLock({ lockId: 'lock' });
  for (let waiter = 0; waiter < 10; waiter++) void lock.acquire();
  await gateway.openLease();

  const lost = ({ id }: { id: number }): Message => [
    'Reply',
    id,
    ['Unknown', ['ResultUnavailable']],
  ];
  await gateway.update(...(await gateway.calls()).map(lost));
  await gateway.runTimer(100);
  const reads = await gateway.calls();
  assert.equal(reads.length, 1);

  await gateway.update(done(reads[0]!.id, 'Nothing'));
  assert.equal((await gateway.calls()).length, 10);
});

test('a member does not visit its waiting calls while none can time out', async (t) => {
  const group = new Group(t);
  const backlog = new Backlog(new ByteWriter(), 50, () => {});
  const failed = t.mock.fn();
  const visit = t.mock.fn(() => undefined);
  const task = Object.defineProperty({ done() {}, failed }, 'after', { get: visit });
  for (const [id, ticks] of [undefined, 10, 400].entries()) backlog.add(id, ticks, [], task);

  await group.pass(1000);
  visit.mock.resetCalls();
  await group.pass(18_000);
  assert.deepEqual([failed.mock.callCount(), visit.mock.callCount()], [1, 0]);
  await group.pass(2000);
  assert.equal(failed.mock.callCount(), 2);
});
