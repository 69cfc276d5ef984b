// Among many follows and stores, a change reaches those that have its key, and visits no others.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SpanIndex } from '../../src/client/machine/span-index.js';
import type { Span } from '../../src/client/protocol/spans.js';
import { Gateway, type Message, insert } from './mock-gateway.js';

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
