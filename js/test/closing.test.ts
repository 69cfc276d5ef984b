// What `close` lets jobs and the functions of `consume` do, on members and on clients.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import type { HamokClient } from 'hamok/client';
import { startServers } from './client/support.js';
import { scenario } from './servers/support.js';
import { Group } from './support/group.js';

type Node = HamokClient;

const collectionsOf = (node: Node) => ({
  bills: node.createQueue<number>({ queueId: 'bills' }),
  tickets: node.createQueue<number>({ queueId: 'tickets' }),
  account: node.createLock({ lockId: 'account' }),
  booked: node.createMap<number, boolean>({ mapId: 'booked' }),
  jobs: node.createJobs<string>({ jobsId: 'jobs' }),
});
const numbers = (length: number) => Array.from({ length }, (_, at) => at);

async function statesOf(node: Node, { jobs }: ReturnType<typeof collectionsOf>) {
  if ('follow' in node) await node.follow(jobs);
  await node.waitUntilCommitHead();
  return [...jobs].map(({ state }) => state);
}

/** Each closes `node`, while `other` stays. */
const PROGRAMS: Record<string, (node: Node, other: Node) => Promise<void>> = {
  async 'handlers and jobs lock and pop while close waits for them'(node, other) {
    const [mine, theirs] = [collectionsOf(node), collectionsOf(other)];
    await Promise.all([theirs.bills.push(...numbers(20)), theirs.tickets.push(...numbers(20))]);
    await theirs.jobs.push('job');

    const { promise: begun, resolve: onBegun } = Promise.withResolvers<void>();
    const { promise: closing, resolve: onClosing } = Promise.withResolvers<void>();
    let running = 0;
    const book = async (bill: number) => {
      if (++running === 4) onBegun();
      await closing;
      await mine.account.withLock(() => mine.tickets.pop());
      await mine.tickets.nextValue();
      // A consumer of the same queue must not get this value.
      const second = await mine.bills.nextValue();
      await Promise.all([mine.booked.set(bill, true), mine.booked.set(second, true)]);
    };
    const users = [
      ...numbers(3).map(() => mine.bills.consume(book)),
      mine.jobs.work(() => book(-1)),
    ];
    await begun;
    const closed = node.close();
    onClosing();
    await Promise.all([closed, ...users]);

    const sizes = [theirs.booked, theirs.bills, theirs.tickets].map((it) => it.readSize());
    assert.deepEqual(await Promise.all(sizes), [8, 13, 12]);
    assert.deepEqual(await statesOf(other, theirs), []);
  },

  async 'a job that outlasts close is aborted, and loses no attempt'(node, other) {
    const [mine, theirs] = [collectionsOf(node), collectionsOf(other)];
    await theirs.jobs.push('long', { maxAttempts: 1 });
    const { promise: begun, resolve: onBegun } = Promise.withResolvers<AbortSignal>();
    const working = mine.jobs.work(({ signal }) => {
      onBegun(signal);
      return once(signal, 'abort');
    });
    const signal = await begun;
    await Promise.all([node.close(), working]);

    assert.deepEqual([signal.aborted, await statesOf(other, theirs)], [true, ['ready']]);
  },

  async 'a job that fails while close waits for a handler loses no attempt'(node, other) {
    const [mine, theirs] = [collectionsOf(node), collectionsOf(other)];
    await Promise.all([theirs.bills.push(0), theirs.jobs.push('job', { maxAttempts: 1 })]);

    const { promise: closing, resolve: onClosing } = Promise.withResolvers<void>();
    let running = 0;
    const begin = () => (++running === 2 ? (void node.close(), onClosing()) : closing);
    const handle = async () => {
      await begin();
      await new Promise((resolve) => setTimeout(resolve, 500));
    };
    const fail = async () => {
      await begin();
      throw new Error('the database is closed');
    };
    await Promise.all([mine.bills.consume(handle), mine.jobs.work(fail)]);
    await node.close();

    assert.deepEqual(await statesOf(other, theirs), ['ready']);
  },

  async 'a handler and a job that await close only wait for the others'(node, other) {
    const [mine, theirs] = [collectionsOf(node), collectionsOf(other)];
    await Promise.all([theirs.bills.push(0, 1), theirs.jobs.push('last', { maxAttempts: 1 })]);

    const { promise: begun, resolve: onBegun } = Promise.withResolvers<void>();
    let running = 0;
    const handle = async (value: unknown) => {
      if (++running === 3) onBegun();
      await begun;
      if (value !== 0) return node.close().catch(assert.fail);
      void node.close().then(() => {});
      await new Promise((resolve) => setTimeout(resolve, 300));
      await mine.booked.set(0, true);
    };
    const users = [mine.bills.consume(handle), mine.bills.consume(handle), mine.jobs.work(handle)];
    await begun;
    const before = performance.now();
    await Promise.all(users);

    assert(performance.now() - before < 4000);
    assert.equal(await theirs.booked.read(0), true);
  },

  async 'a job that closes each of its processes fails in the end'(node, other) {
    const [mine, theirs] = [collectionsOf(node), collectionsOf(other)];
    await theirs.jobs.push('fatal', { maxAttempts: 1 });
    await mine.jobs.work(() => node.close());
    await node.close();
    assert.deepEqual(await statesOf(other, theirs), ['failed']);
  },

  async 'a job pops during close, while an idle worker takes no further one'(node, other) {
    const [mine, theirs] = [collectionsOf(node), collectionsOf(other)];
    await Promise.all([theirs.tickets.push(7), theirs.jobs.push('first')]);

    const begun: string[] = [];
    const execute = async ({ value }: { value: string }) => {
      begun.push(value);
      void node.close();
      await theirs.jobs.push('second');
      await mine.booked.set((await mine.tickets.pop())!, true);
    };
    await mine.jobs.work(execute, { concurrency: 2 });
    await node.close();
    assert.deepEqual([begun, await theirs.booked.read(7)], [['first'], true]);
  },
};

for (const [name, program] of Object.entries(PROGRAMS)) {
  test(`member: ${name}`, async (t) => {
    const group = await Group.of(t, 3);
    await group.run(program(group.followers[0] as never, group.leader as never));
  });

  scenario(`client: ${name}`, ['clients'], async (world) => {
    const { client } = await startServers(world, 1);
    await program(await client(), await client());
  });
}
