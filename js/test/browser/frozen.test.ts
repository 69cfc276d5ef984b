import assert from 'node:assert/strict';
import { scenario, until } from '../servers/support.js';
import { startTabs, type RealTab } from './devtools.js';

const read = (tab: RealTab, key: string) =>
  tab.run(`hamok.waitUntilCommitHead().then(() => map.get('${key}'))`);

/** Waits until a tab runs the voter. */
const hosts = (tab: RealTab) =>
  until('the tab runs the voter', () =>
    tab.run(`navigator.locks.query().then(({ held }) => {
      const holder = (id) => held.find((lock) => lock.name.endsWith('"' + id + '"]'))?.clientId;
      return holder('host') === holder(hamok.localPeerId) && hamok.status.leaderId;
    })`),
  );

const setState = (tab: RealTab, state: 'frozen' | 'active') =>
  tab.ask('Page.setWebLifecycleState', { state });

async function assertNoProblems(...tabs: RealTab[]): Promise<void> {
  for (const tab of tabs) {
    const problems = await tab.run<string[]>('problems');
    // A busy machine can delay a voter for that long.
    assert.deepEqual(
      problems.filter((it) => !it.startsWith('Waiting')),
      [],
    );
  }
}

scenario('a tab takes over from a frozen one, and from a dialog', ['chromium'], async (world) => {
  const open = await startTabs(world, 'current');
  const first = await open();
  await first.run(`map.set('a', 1).then(() => lock.acquire()).then((it) => void (guard = it))`);
  // Not every browser announces that it freezes a tab.
  await first.run(`addEventListener('freeze', (it) => it.stopImmediatePropagation(), true)`);
  await setState(first, 'frozen');
  const second = await open();
  assert.equal(await read(second, 'a'), 1);
  await second.run(`lock.acquire().then(() => map.set('a', 2))`);
  await setState(first, 'active');
  assert.equal(await first.run('guard.held'), false);
  assert.equal(await read(first, 'a'), 2);

  // The dialog opens right after the voter has made the requests of a write.
  await hosts(second);
  await second.ask('Page.enable');
  await second.run(`{
    const { add } = IDBObjectStore.prototype;
    IDBObjectStore.prototype.add = function (value, ...key) {
      if (new TextDecoder().decode(value).includes('during')) {
        IDBObjectStore.prototype.add = add;
        queueMicrotask(() => confirm());
      }
      return add.call(this, value, ...key);
    };
    const write = () => map.set('b', 'during').then(() => IDBObjectStore.prototype.add === add || write());
    setTimeout(() => (written = write()));
  }`);
  await hosts(first);
  await first.run(`map.set('a', 3)`);
  await second.ask('Page.handleJavaScriptDialog', { accept: true });
  assert.equal(await read(second, 'a'), 3);
  await second.run('written');
  assert.equal(await read(first, 'b'), 'during');

  // The voter returns to the visible tab. It then misses a takeover, and the browser refuses its write.
  assert.deepEqual(
    [await first.run('document.hidden'), await second.run('document.hidden')],
    [true, false],
  );
  await hosts(second);
  const outcome = await second.run(`new Promise((resolve) => {
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (name, mode, options) {
      if (mode !== 'readwrite') return transaction.call(this, name, mode, options);
      IDBDatabase.prototype.transaction = transaction;
      const store = this.transaction(name, mode).objectStore(name);
      const keys = store.getAllKeys();
      keys.onsuccess = () => store.add(new Uint8Array(), [keys.result.at(-1)[0] + 1]);
      const write = this.transaction(name, mode, options);
      for (const type of ['abort', 'complete']) write.addEventListener(type, () => resolve(type));
      return write;
    };
    written = map.set('a', 4);
  })`);
  assert.equal(outcome, 'abort');
  await second.run('written');
  assert.equal(await read(first, 'a'), 4);
  await assertNoProblems(first, second);
});

const WITH_RELEASE = ['chromium', 'HAMOK_RELEASED_NODEJS'];

scenario(
  'tabs of release 0.1.6 and current ones take over in turn',
  WITH_RELEASE,
  async (world) => {
    const open = await startTabs(world, 'current', 'released');
    const older = await open('released');
    await older.run(`map.set('a', 1)`);
    await setState(older, 'frozen');
    const newer = await open();
    await hosts(newer);
    assert.equal(await newer.run(`map.set('a', 2)`), 1);

    await setState(older, 'active');
    assert.equal(await read(older, 'a'), 2);
    await setState(newer, 'frozen');
    await hosts(older);
    assert.equal(await older.run(`map.set('a', 3)`), 2);

    await older.run('hamok.close()');
    await setState(newer, 'active');
    assert.equal(await read(newer, 'a'), 3);
    await assertNoProblems(older, newer);
  },
);
