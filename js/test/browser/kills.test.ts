import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { insist, portOf, scenario, until, type Party, type World } from '../servers/support.js';
import { startBrowser } from './support.js';

interface Victim extends Party {
  name: string;
  kill(): Promise<void>;
  start(): Promise<void> | void;
}

/** Starts a server in Rust, one in Node.js, a relay, and a page in Chromium. */
async function startGroup(world: World) {
  const [a, b, c, web] = await world.addresses();
  const args = (address: string) => [address, world.folder(), a, b, c];
  const rust = Object.assign(world.rust(args(a)), { name: 'rust' });
  const node = Object.assign(world.node('examples/server.ts', args(b)), { name: 'node' });
  const relay = world.node('examples/relay.ts', [`${portOf(web)}`, ...args(c)], {
    TOKEN: 'secret',
  });
  let [browser, link] = await Promise.all([startBrowser(world), relay.line()]);
  let tab = await browser.open(link);
  const page: Victim = {
    name: 'page',
    ask: (order) => tab.ask(order),
    kill: () => {
      assert.deepEqual(tab.errors, []);
      return browser.kill();
    },
    async start() {
      browser = await startBrowser(world);
      tab = await browser.open(link);
    },
  };
  return { rust, node, relay, page, reload: () => tab.page.reload() };
}

/** Writes to the map and the queue, and records what is acknowledged. */
class Ledger {
  readonly players = new Map<string, string>();
  readonly letters: string[] = [];
  #next = 0;

  /** Writes until the function that it returns is called. That waits for three more writes. */
  write(party: Victim): (isKilled?: boolean) => Promise<void> {
    let [remaining, pause] = [Infinity, 10];
    const writing = (async () => {
      while (remaining > 0) {
        const [level, name] = [`${++this.#next}`, `${party.name}-${this.#next}`];
        if ((await party.ask(`set ${name} ${level}`)) === '-') this.players.set(name, level);
        if ((await party.ask(`push ${name}`)) !== '-') continue;
        this.letters.push(name);
        remaining--;
        // The final check takes longer with each write, so a slow machine must not cause many.
        await sleep((pause = Math.min(1.5 * pause, 500)));
      }
    })().catch((error: Error) => error);
    return async (isKilled) => {
      remaining = isKilled ? 0 : 3;
      const error = await writing;
      if (error && !isKilled) throw error;
    };
  }

  /** Waits until a party has made another write. */
  async progress({ name }: Victim): Promise<void> {
    const before = this.letters.length;
    await until(`${name} writes`, () =>
      this.letters.slice(before).some((it) => it.startsWith(name)),
    );
  }
}

async function assertNothingLost(ledger: Ledger, parties: Victim[]): Promise<void> {
  for (const party of parties) {
    for (const [name, level] of ledger.players)
      assert.equal(await insist(party, `get ${name}`), level);
  }
  const popped: string[] = [];
  // Each pop that fails may have taken a letter.
  let failures = 0;
  for (let turn = 0, letter = ''; letter !== '-'; turn++) {
    letter = await parties[turn % 3]!.ask('pop');
    if (letter.startsWith('error')) failures++;
    else popped.push(letter);
  }
  assert.equal(new Set(popped).size, popped.length, 'a letter is there twice');
  const lost = ledger.letters.filter((letter) => !popped.includes(letter));
  assert.ok(lost.length <= failures, `lost: ${lost}`);
  for (const { name } of parties) {
    const own = (letters: string[]) =>
      letters.filter((it) => it.startsWith(name) && !lost.includes(it));
    assert.deepEqual(
      own(popped).filter((it) => ledger.letters.includes(it)),
      own(ledger.letters),
    );
  }
}

const NAME = 'Rust, Node.js and a page share a map, a queue and a lock while each is killed';
scenario(NAME, ['with_typescript', 'chromium'], async (world) => {
  const { rust, node, relay, page, reload } = await startGroup(world);
  const [ledger, parties] = [new Ledger(), [rust, node, page]];

  const turns: [Victim, Victim, Victim][] = [
    [rust, page, node],
    [node, rust, page],
    [page, node, rust],
  ];
  for (const [victim, heir, witness] of turns) {
    await insist(victim === page ? rust : victim, 'lead');
    await insist(victim, 'lock');
    let isInherited = false;
    const inherited = insist(heir, 'lock').then(() => (isInherited = true));
    inherited.catch(() => {});
    const stopWitness = ledger.write(witness);
    await ledger.write(victim)();
    // On a busy machine, a process may lose its lock. But two never have it.
    if (isInherited) assert.equal(await victim.ask('holds'), 'false');

    const stopVictim = ledger.write(victim);
    await ledger.progress(victim);
    await victim.kill();
    await stopVictim(true);
    await stopWitness();
    await Promise.all([victim.start(), inherited]);
    await heir.ask('unlock');
  }

  const stops = parties.map((party) => ledger.write(party));
  await ledger.progress(page);
  await relay.kill();
  await ledger.progress(node);
  relay.start();
  await Promise.all(stops.map((stop) => stop()));
  await reload();

  await assertNothingLost(ledger, parties);
  await until('the former pages are removed', async () => (await rust.ask('members')) === '4');
});
