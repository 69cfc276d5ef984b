// `join` without listed peers, in a network that loses, delays, repeats and partitions.

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Hamok, type HamokConfig, type HamokJoinOptions } from 'hamok';
import { Group, MemoryStorage, record } from './support/group.js';

/** Nodes that list no peers. */
class Network extends Group {
  /** The nodes in this set are cut off from the others. */
  part = new Set<Hamok>();
  loss = 0;
  maxDelay = 0;
  readonly broadcasters = new Set<Hamok>();
  #state = Number(crypto.getRandomValues(new BigUint64Array(1))[0]! % 0x7fff_fffen) + 1;

  random(): number {
    return (this.#state = (this.#state * 48_271) % 0x7fff_ffff) / 0x7fff_ffff;
  }

  override add(config: HamokConfig = {}): Hamok {
    const node = new Hamok(config);
    node.on('message', (message, id) => {
      if (id === '*') this.broadcasters.add(node);
      for (const to of this.nodes.filter((other) => id === '*' || id === other.localPeerId)) {
        if (this.part.has(node) !== this.part.has(to)) continue;
        for (let copies = this.random() < this.loss / 2 ? 2 : 1; copies > 0; copies--) {
          if (this.random() < this.loss) continue;
          if (this.maxDelay === 0) to.accept(message);
          else
            setTimeout(
              () => to.accept(message),
              50 * Math.floor((this.random() * this.maxDelay) / 50),
            );
        }
      }
    });
    this.nodes.push(node);
    return node;
  }

  addMany(count: number): [Hamok, Hamok, Hamok, ...Hamok[]] {
    return Array.from({ length: count }, () => this.add()) as never;
  }

  join(nodes: Hamok[], options?: HamokJoinOptions): Promise<unknown> {
    return this.run(Promise.all(nodes.map((node) => node.join(options))));
  }

  get groupIds(): Set<string> {
    return new Set(this.nodes.flatMap((node) => node.status.groupId ?? []));
  }
}

async function joined(t: TestContext, count: number): Promise<[Network, Hamok, Hamok, Hamok]> {
  const network = new Network(t);
  const nodes = network.addMany(count);
  await network.join(nodes, { founders: count });
  return [network, nodes[0], nodes[1], nodes[2]];
}

for (let seed = 0; seed < 4; seed++) {
  test(`nodes that start at any time form one group despite loss and delay, ${seed}`, async (t) => {
    const network = new Network(t);
    [network.loss, network.maxDelay] = [0.2, 200];
    const joins: Promise<void>[] = [];
    for (const node of network.addMany(3 + seed)) {
      joins.push(node.join({ founders: 3 + seed, maxRetry: -1 }));
      await network.pass(network.random() * 1200);
    }
    await network.run(Promise.all(joins));
    assert.equal(network.groupIds.size, 1);
  });

  test(`with the number of founders, no partition causes a second group, ${seed}`, async (t) => {
    const network = new Network(t);
    [network.loss, network.maxDelay] = [0.1, 300];
    const nodes = network.addMany(4);
    network.part = new Set(nodes.slice(2));
    const joins = Promise.all(nodes.map((node) => node.join({ founders: 4, maxRetry: -1 })));
    await network.pass(3000);
    assert.equal(network.groupIds.size, 0);
    for (let change = 0; change < 5; change++) {
      network.part = new Set(nodes.filter(() => change % 2 === 1 && network.random() < 0.5));
      await network.pass(network.random() * (change % 2 === 1 ? 6000 : 2500));
      assert(network.groupIds.size <= 1);
    }
    await network.run(joins);
    assert.equal(network.groupIds.size, 1);
  });
}

test('without the number of founders, no part of a network founds a group', async (t) => {
  const network = new Network(t);
  const nodes = network.addMany(4);
  network.part = new Set(nodes.slice(2));
  const failure = { code: 'NoGroup', message: /join\(\{ founders/ };
  await network.run(Promise.all(nodes.map((node) => assert.rejects(node.join(), failure))));
  assert.equal(network.groupIds.size, 0);
});

test('two groups that meet are reported once by each node', async (t) => {
  const network = new Network(t);
  const nodes = network.addMany(4);
  const errors = nodes.map((node) => record(node, 'error'));
  network.part = new Set(nodes.slice(2));
  await network.join(nodes, { founders: 2 });
  await network.pass(3000);
  assert.deepEqual([network.groupIds.size, errors.flat()], [2, []]);
  network.part.clear();
  await network.pass(10_000);
  for (const [i, node] of nodes.entries()) {
    const codes = errors[i]!.map(([, error]) => (error as { code: string }).code);
    assert.deepEqual([codes, node.status.problem?.code], [['SecondGroup'], 'SecondGroup']);
  }
  await network.run(Promise.all(nodes.slice(2).map((node) => node.close())));
  await network.until(() => !nodes[0].status.problem);
});

test('calls wait for join, even longer than their timeout', async (t) => {
  const network = new Network(t);
  const [a, b] = network.addMany(2);
  const queue = a.createQueue({ queueId: 'q' });
  const early = Promise.all([queue.push(1), a.join({ founders: 2 }), queue.push(2)]);
  await network.pass(12_000);
  await network.run(Promise.all([early, b.join({ founders: 2 })]));
  assert.deepEqual([...queue], [1, 2]);
});

test('a node that has met a group founds none, even if it is cut off', async (t) => {
  const [network, a] = await joined(t, 2);
  const late = network.addMany(2);
  const [beacons, joins] = [record(a, 'message'), late.map((node) => node.join({ maxRetry: 1 }))];
  network.part = new Set(late);
  await network.until(() => beacons.some(([, , to]) => to === '*'));
  const [, beacon] = beacons.find(([, , to]) => to === '*')!;
  for (const node of late) node.accept(beacon as Uint8Array);
  const failure = { code: 'NoGroup', message: /a group exists/ };
  await network.run(Promise.all(joins.map((join) => assert.rejects(join, failure))));
  network.part.clear();
  await network.join(late);
  assert.equal(network.groupIds.size, 1);
});

test('all founders may found a group after the one that they have met has ended', async (t) => {
  const [network, a, b] = await joined(t, 2);
  const [beacons, late] = [record(a, 'message'), network.addMany(2)];
  network.part = new Set(late);
  const joins = late.map((node) => node.join({ maxRetry: 1 }));
  await network.until(() => beacons.some(([, , to]) => to === '*'));
  const [, beacon] = beacons.find(([, , to]) => to === '*')!;
  for (const node of late) node.accept(beacon as Uint8Array);
  for (const node of [a, b]) node.stop();
  await network.run(Promise.all(joins.map((join) => assert.rejects(join, /a group exists/))));
  await network.join(late, { founders: 2 });
});

test('join refuses more founders than the listed peers allow', async (t) => {
  const group = new Group(t);
  const nodes = [group.add(), group.add()];
  const refusal = { code: 'InvalidArgument', message: /founders must be at most/ };
  await assert.rejects(group.run(nodes[0]!.join({ founders: 3 })), refusal);
  await group.run(Promise.all(nodes.map((node) => node.join({ founders: 2 }))));
});

test('a lone node names what it waits for, and founds alone only if asked to', async (t) => {
  const network = new Network(t);
  const node = network.add();
  const brief = { fetchRemotePeerTimeoutInMs: 1500, maxRetry: 1 };
  await assert.rejects(network.join([node], brief), {
    code: 'NoGroup',
    message: /no group has replied/,
  });
  assert.equal(network.now, 3000);
  await assert.rejects(network.join([node], { ...brief, founders: 3 }), /1 of 3 founders/);
  const aborted = assert.rejects(node.join(), { code: 'Stopped' });
  await node.leave();
  await network.run(aborted);
  assert.equal(network.timers.size, 0);
  await network.join([node], { founders: 1 });
  assert(node.leader);
});

test('only a voter without peers, a start or a stored group broadcasts', async (t) => {
  const network = new Network(t);
  const storage = new MemoryStorage();
  const [learner, started] = [network.add({ onlyFollower: true }), network.add()];
  started.start();
  for (const node of [learner, started]) {
    await assert.rejects(network.join([node], { founders: 1, maxRetry: 0 }), { code: 'NoGroup' });
  }
  const voter = network.add({ storage });
  await network.join([voter, learner], { founders: 1 });
  const [lateLearner, listed] = [network.add({ onlyFollower: true }), network.add()];
  listed.addRemotePeerId(voter.localPeerId);
  await network.join([lateLearner, listed]);
  await network.run(voter.close());
  await network.join([network.add({ storage })]);
  assert.deepEqual([...network.broadcasters], [voter]);
  assert.deepEqual([network.groupIds.size, started.status.groupId], [1, undefined]);
  assert.equal(lateLearner.status.membership, 'learner');
});

test('join finds a group that was started with listed peers, and has its data', async (t) => {
  const network = new Network(t);
  const first = network.add({ found: true });
  first.start();
  await network.run(first.createMap({ mapId: 'm' }).set('a', 1));
  const [a, b] = network.addMany(2);
  const found = await network.run(a.fetchRemotePeers(300));
  assert.deepEqual([found.remotePeers, a.run], [[first.localPeerId], false]);
  await network.join([a, b]);
  assert.equal(b.createMap({ mapId: 'm' }).get('a'), 1);
  const { remotePeers } = await network.run(b.fetchRemotePeers());
  assert.deepEqual(new Set(remotePeers), new Set([first.localPeerId, a.localPeerId]));
});

test('the engine ignores a beacon, and a damaged one is ignored', async (t) => {
  const network = new Network(t);
  const [member, seeker] = [network.add({ found: true }), new Hamok()];
  member.start();
  const beacons = record(seeker, 'message');
  await network.run(seeker.fetchRemotePeers(50));
  const [beacon, events] = [beacons[0]![1] as Uint8Array, record(member, 'message', 'error')];
  // With another first byte it reaches the engine.
  assert(![1, 0x81].includes(beacon[0]!));
  for (let at = 0; at < beacon.length; at++) {
    member.accept(beacon.subarray(0, at));
    member.accept(beacon.map((byte, i) => (i === at ? byte ^ 1 : byte)));
  }
  await network.pass(100);
  assert.deepEqual(events, []);
  member.accept(beacon);
  assert.deepEqual(events, []);
  await network.until(() => events.length === 1);
});

test('all nodes may leave at once and join again, and the data stays', async (t) => {
  const [network, ...nodes] = await joined(t, 3);
  const events = nodes.map((node) => record(node, 'left', 'joined'));
  await network.run(nodes[0].createMap({ mapId: 'm' }).set('a', 1));
  await network.run(Promise.all(nodes.map((node) => node.leave())));
  await network.pass(0);
  assert.equal(network.timers.size, 0);
  await network.join(nodes);
  assert.equal(nodes[2].createMap({ mapId: 'm' }).get('a'), 1);
  for (const all of events) assert.deepEqual(all.flat().filter(Boolean), ['left', 'joined']);
  assert.equal(network.groupIds.size, 1);
});

test('a node that was cut off reports that it rejoins', async (t) => {
  const [network] = await joined(t, 3);
  const [node] = network.followers;
  const events = record(node, 'rejoining', 'joined');
  network.part.add(node);
  await network.until(() => events.length > 0);
  network.part.clear();
  await network.until(() => events.length > 1);
  assert.deepEqual(events, [['rejoining'], ['joined']]);
});

test('the group outlasts the replacement of nodes that close or crash', async (t) => {
  const [network] = await joined(t, 3);
  for (let i = 0; i < 8; i++) {
    const oldest = network.nodes[i]!;
    if (i < 4) await network.run(oldest.close());
    else oldest.stop();
    await network.pass(i < 4 ? 0 : 2000);
    await network.join([network.add()]);
  }
  await network.until(() => network.leader.status.members.length === 3);
});
