// The example `examples/rooms`, with its three servers in Rust, pages in Chromium, and the client in Python.

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { collectionsOf } from '../../examples/rooms/collections.js';
import { login } from '../../examples/rooms/login.js';
import { type RealTab, startBrowser } from '../browser/devtools.js';
import { PACKAGE, Program, scenario, until } from '../servers/support.js';
import { program } from '../support/needs.js';
import { ATTIC, type Example, HOUR, checkRights, startExample } from './rooms.js';
import { becomes } from './support.js';

const LEASE_SECONDS = 6;
const FLAGS = ['--rust', `--lease-seconds=${LEASE_SECONDS}`, '--token-seconds=4'];
/** A hidden page then runs repeated timers once per minute. By default, that begins minutes later. */
const THROTTLING = '--enable-features=IntensiveWakeUpThrottling:grace_period_seconds/1';
const MARKUP = '<img src=x onerror="document.title=1"><b>&amp;</b>';

/** Sends each line that is not empty to the lobby. It replies to each line with what it sees there. */
const PYTHON = `
import asyncio, json, sys
from hamok_client import Client, cbor2, tuple_prefix

async def main(token, *ports):
    async with Client(list(ports), token, timeout=120) as client:
        copies = [await client.follow(name, tuple_prefix(["lobby"], 2)) for name in ("chat", "cursors")]
        while line := await asyncio.to_thread(sys.stdin.readline):
            if line.strip():
                value, options = cbor2.dumps(dict(room="lobby", text=line)), [0, 0, 5, None]
                request = ["Jobs", ["Request", value, options, 2400]]
                await client.command(["Command", "inbox", request], [("inbox", "CBOR")])
            values = [[cbor2.loads(it.entries[key]) for key in sorted(it.entries)] for it in copies]
            print(json.dumps(values), flush=True)

asyncio.run(main(*sys.argv[1:]))`;

const texts = (tab: RealTab, selector: string) =>
  tab.run<string[]>(`[...document.querySelectorAll('${selector}')]
    .map((it) => [...it.childNodes].map((part) => part.textContent).join(': '))`);

const say = (tab: RealTab, text: string) =>
  tab.run(`talk.querySelector('input').value = ${JSON.stringify(text)};
    talk.querySelector('form').requestSubmit()`);

/** Moves the pointer to this many thousandths of the board's width and height. */
const point = (tab: RealTab, at: number) =>
  tab.run(`{
    const { x, y, width, height } = board.getBoundingClientRect();
    const [clientX, clientY] = [x + width * ${at / 1000}, y + height * ${at / 1000}];
    board.dispatchEvent(new PointerEvent('pointermove', { clientX, clientY, bubbles: true }));
  }`);

const cursorsOn = (tab: RealTab) =>
  tab.run<Record<string, number>>(`Object.fromEntries([...cursors.children]
    .map((it) => [it.textContent, +it.style.getPropertyValue('--x')]))`);

scenario(
  'guests share rooms while servers die',
  ['rooms', 'chromium', 'python3'],
  async (world) => {
    const open = startBrowser(world, THROTTLING);
    const rooms = await startExample(world, 'examples/rooms', FLAGS);
    const enter = async (name: string) => {
      const tab = await open(`${rooms.url}?${name}`);
      await until(`${name} sees its cursor`, async () => name in (await cursorsOn(tab)));
      return tab;
    };
    const { token } = login('Python', HOUR);
    const env = { PYTHONPATH: join(PACKAGE, '../cli/examples'), PYTHONDONTWRITEBYTECODE: '1' };
    const args = ['-c', PYTHON, token, ...rooms.ports];
    const python = new Program(world, program('python3'), args, env);
    const [otter, heron] = [await enter('Otter'), await enter('Heron')];

    const chat: string[] = [];
    const seenByPython = async () => {
      type Seen = [{ author: string; text: string }[], { x: number }[]];
      const [messages, cursors] = JSON.parse(await python.ask('')) as Seen;
      return [messages.map((it) => `${it.author}: ${it.text}`), cursors.map((it) => it.x)] as const;
    };
    /** Waits until all show these further messages once, and all messages in the same order. */
    const allShow = async (...added: string[]) => {
      await becomes(
        async () => (await texts(otter, '#chat li')).sort(),
        [...chat, ...added].sort(),
      );
      chat.push(...(await texts(otter, '#chat li')).slice(chat.length));
      await becomes(() => texts(heron, '#chat li'), chat);
      await becomes(async () => (await seenByPython())[0], chat);
    };

    for (const server of [1, 2, 3]) {
      const [text, at] = [`without server ${server}`, 100 * server];
      await Promise.all([say(otter, `before ${server}`), point(otter, at)]);
      process.kill(rooms.pids[server]!, 'SIGKILL');
      await Promise.all([say(heron, text), point(heron, at + 500), python.ask(text)]);
      await allShow(`Otter: before ${server}`, `Heron: ${text}`, `Python: ${text}`);
      for (const tab of [otter, heron]) {
        await becomes(() => cursorsOn(tab), { Otter: at, Heron: at + 500 });
      }
      await becomes(async () => (await seenByPython())[1], [at + 500, at]);
      await rooms.readUntil(`Server ${server} is ready`);
    }

    // The token expires, and the next one is late. Both pages write meanwhile.
    await otter.run(`void (fetch = () => (globalThis.late ??= Promise.withResolvers()).promise
    .then((login) => Response.json(login)))`);
    await until('the token has expired', () => otter.run('!!globalThis.late'));
    await becomes(() => texts(otter, '#status'), ['Reconnecting…']);
    await Promise.all([say(otter, 'late'), say(otter, 'later'), say(heron, MARKUP)]);
    await becomes(
      async () => (await texts(heron, '#chat li')).slice(chat.length),
      [`Heron: ${MARKUP}`],
    );
    // From now on its token lasts, so that no new connection renews its lease.
    await otter.run(`late.resolve(${JSON.stringify(login('Otter', HOUR))})`);
    await allShow(`Heron: ${MARKUP}`, 'Otter: late', 'Otter: later');
    assert.deepEqual(chat.slice(-2), ['Otter: late', 'Otter: later']);
    assert.equal(await heron.run(`document.querySelectorAll('#chat span *').length`), 0);
    await becomes(() => texts(heron, '#ranking li'), ['Otter: 5', 'Heron: 4', 'Python: 3']);

    await checkRights(rooms);
    await checkLeases(rooms, otter, heron, await enter('Lynx'));
    await becomes(async () => Object.keys(await cursorsOn(otter)).sort(), ['Lynx', 'Otter']);

    await otter.run(`location.hash = 'attic'`);
    await becomes(async () => (await seenByPython())[1].length, 1);
    await becomes(() => texts(otter, '#ranking li'), ['Eve: 52']);
    await becomes(() => texts(otter, '#chat li, [role=alert]'), ATTIC.slice(-50));
    await otter.run(`older.click(); plans.querySelector('input').value = 'Sweep';
      plans.querySelector('form').requestSubmit()`);
    await until('it has the to-do', () =>
      otter.run(`todos.querySelector('[type=text]')?.value === 'Sweep'`),
    );
    await becomes(() => texts(otter, '#chat li, #older, .unsent, [role=alert]'), ATTIC);
    assert.deepEqual((await seenByPython())[0], chat, 'the lobby has no refused message');

    await rooms.example.kill('SIGINT');
    assert.equal(await rooms.example.ended, 0);
    const folders = readdirSync(rooms.temporary).filter((it) => it.startsWith('hamok'));
    assert.deepEqual(folders, []);
  },
);

/** One page is hidden, one is closed, and one is frozen until it has lost its lease. */
async function checkLeases({ client }: Example, hidden: RealTab, closed: RealTab, frozen: RealTab) {
  const watcher = await client(login('Watcher', HOUR).token);
  const { cursors } = collectionsOf(watcher);
  const lobby = await watcher.follow(cursors.prefix('lobby'));
  await becomes(() => lobby.size, 3);
  const lost: string[] = [];
  cursors.on(
    'change',
    (it) => (it.type === 'expire' || it.type === 'remove') && lost.push(it.key[1]),
  );

  await hidden.run(`ticks = 0; void setInterval(() => ticks++, 10)`);
  await frozen.ask('Page.setWebLifecycleState', { state: 'frozen' });
  await closed.ask('Page.close');
  const begun = performance.now();
  const leases = () => (performance.now() - begun) / (LEASE_SECONDS * 1000);
  await until('the closed page has lost its cursor', () => lost.includes('Heron'));
  assert.ok(leases() < 2, `after ${leases()} leases`); // The second one is for a busy machine.

  await until('the frozen page has lost its cursor', () => lost.includes('Lynx'));
  await frozen.ask('Page.setWebLifecycleState', { state: 'active' });
  await until('it has set its cursor again', () => cursors.has(['lobby', 'Lynx']));

  await until('the hidden page has outlasted two leases', () => leases() > 2);
  assert.deepEqual(lost.sort(), ['Heron', 'Lynx']);
  assert.equal(await hidden.run('document.visibilityState'), 'hidden');
  const ticks = await hidden.run<number>('ticks');
  assert.ok(ticks < 100, `its timer of 10 ms has run ${ticks} times`);
}
