// HAMOK_SEED selects other runs.

import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Hamok, joinTabs, type LockGuard } from 'hamok';
import { SimulatedBrowser, SimulatedTab } from './simulated-browser.js';

/** Tabs that take a lock, write, and read what others have written. */
class Shop {
  readonly browser: SimulatedBrowser;
  readonly tabs = new Map<SimulatedTab, Hamok>();
  readonly failures: unknown[] = [];
  /** The latest acknowledged value of each key. Each key has one writer, and its values increase. */
  readonly acknowledged = new Map<string, number>();
  readonly #guards = new Set<LockGuard>();
  grants = 0;
  reads = 0;

  /** A former voter ends at its first write, so it confirms locks for longer if tabs only read. */
  constructor(
    t: TestContext,
    private readonly writes: boolean,
  ) {
    this.browser = new SimulatedBrowser(t, `${process.env['HAMOK_SEED']} ${t.name}`);
  }

  open(): SimulatedTab {
    const tab = new SimulatedTab();
    const onProblem = (it: { code: string }) => it.code !== 'Waiting' && this.failures.push(it);
    this.browser.post(tab, 'start', () => {
      const hamok = joinTabs('shop', {
        onProblem,
        requestTimeoutInMs: Infinity,
        maxLogBytes: 4096,
      });
      this.tabs.set(tab, hamok.removeAllListeners());
      const work = () => Promise.all([this.#write(hamok), this.#lock(hamok)]);
      hamok
        .waitUntilReady()
        .then(work)
        .catch((error) => this.failures.push(error));
    });
    return tab;
  }

  async pass(time: number): Promise<void> {
    await this.browser.pass(time, () => {
      if (this.failures.length > 0) throw this.failures[0];
      // The guard of a frozen tab counts, since that tab could act on it if it continued now.
      if (this.#guards.size < 2) return;
      this.#guards.forEach((guard) => guard.held || this.#guards.delete(guard));
      assert.ok(this.#guards.size < 2, 'two tabs have the lock');
    });
  }

  #pause(longest: number): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, this.browser.random(longest)));
  }

  async #write(hamok: Hamok): Promise<void> {
    const map = hamok.createMap<string, number>({ mapId: 'map' });
    for (let value = 1; ; await this.#pause(800)) {
      if (this.writes && this.browser.random(2) < 1) {
        await map.set(hamok.localPeerId, value);
        this.acknowledged.set(hamok.localPeerId, value++);
        continue;
      }
      const expected = [...this.acknowledged];
      await hamok.waitUntilCommitHead();
      for (const [key, least] of expected) assert.ok(map.get(key)! >= least, 'a write is missing');
      this.reads++;
    }
  }

  async #lock(hamok: Hamok): Promise<void> {
    const lock = hamok.createLock({ lockId: 'lock' });
    for (;;) {
      const guard = await lock.acquire().catch(() => undefined);
      if (guard) [, this.grants] = [this.#guards.add(guard), this.grants + 1];
      await this.#pause(this.writes ? 12_000 : 40_000);
      await guard?.release();
    }
  }
}

for (const run of [1, 2, 3, 4]) {
  test(`tabs that freeze, hide and close at random share no lock and miss no write (${run})`, async (t) => {
    const shop = new Shop(t, run <= 2);
    const { browser } = shop;
    const tabs = [shop.open(), shop.open(), shop.open()];
    for (let step = 0; step < 40; step++) {
      await shop.pass(browser.random(browser.random(6000)));
      const [index, choice] = [Math.floor(browser.random(3)), browser.random(10)];
      const tab = tabs[index]!;
      if (tab.isFrozen) [tab.isFrozen, tab.isCutOff] = [false, choice < 6];
      else if (tab.isCutOff) tab.isCutOff = false;
      else if (choice < 5) tab.isFrozen = true;
      else if (choice < 7) tab.isCutOff = true;
      else if (choice < 9) tab.hidden = !tab.hidden;
      else [, tabs[index]] = [browser.close(tab), shop.open()];
    }
    // Each tab must be able to continue alone.
    for (const running of tabs) {
      tabs.forEach((tab) => ([tab.isFrozen, tab.isCutOff] = [tab !== running, false]));
      const { reads } = shop;
      for (let waited = 0; shop.reads < reads + 2; waited++) {
        assert.ok(waited < 40, 'the only running tab waits');
        await shop.pass(1000);
      }
    }
    assert.ok(browser.stolenLocks > 0 && shop.grants > 0);
  });
}

test('a voter keeps a bounded amount of messages while its database does not respond', async (t) => {
  const shop = new Shop(t, true);
  const { browser } = shop;
  const tab = shop.open();
  await shop.pass(3000);

  const message = new Uint8Array(1 << 20);
  const accept = t.mock.method(Hamok.prototype, 'accept');
  tab.sources.set('database', browser.now + 2000);
  browser.post(tab, 'test', () => {
    const toVoter = new BroadcastChannel(JSON.stringify(['hamok shop', '1']));
    for (let sent = 0; sent < 100; sent++) toVoter.postMessage(message);
  });
  await shop.pass(3000);
  const kept = accept.mock.calls.filter((call) => call.arguments[0] === message).length;
  assert.ok(kept > 0 && kept <= 33, `${kept} MiB have waited`);

  const { reads } = shop;
  await shop.pass(20_000);
  assert.ok(shop.reads > reads, 'the tab continues');
});
