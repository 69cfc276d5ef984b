import assert from 'node:assert/strict';
import { assertShared, insist, portOf, scenario, until } from '../servers/support.js';
import { startBrowser, type Tab } from './support.js';

/** Returns the id of the tab that runs the voter. */
const hostOfVoter = ({ page }: Tab) =>
  page.evaluate(async () => {
    const { held = [] } = await navigator.locks.query();
    const voter = held.find((lock) => lock.name?.endsWith('"1"]'));
    const own = held.find((lock) => lock !== voter && lock.clientId === voter?.clientId);
    return own && (JSON.parse(own.name!) as string[])[1];
  });

scenario(
  'tabs keep their data while any of them are closed or hidden',
  ['chromium'],
  async (world) => {
    const [address, web] = await world.addresses();
    const server = world.node('examples/relay.ts', [`${portOf(web)}`, address, world.folder()]);
    const [browser] = await Promise.all([startBrowser(world), server.line()]);
    const open = () => browser.open(`http://${web}/`);
    const first = await open();
    await insist(first, 'set ada 7');
    const [second, third] = [await open(), await open()];
    await assertShared(first, second, third);

    // The third tab is last in the queue for the voter, and the only visible one.
    const hide = "Object.defineProperty(document, 'hidden', { value: true }) && 0";
    for (const tab of [second, first]) await tab.page.evaluate(hide);
    const visible = await insist(third, 'id');
    await until('it runs the voter', async () => (await hostOfVoter(first)) === visible);
    await assertShared(first, third);

    await insist(third, 'lock');
    await insist(third, 'set bob 8');
    await Promise.all([third.page.close(), first.page.close()]);
    assert.equal(await insist(second, 'get bob'), '8');
    await insist(second, 'lock');
    await until('only it and the voter remain', async () => (await second.ask('members')) === '2');

    await second.page.reload();
    assert.deepEqual(
      [await insist(second, 'get ada'), await insist(second, 'get bob')],
      ['7', '8'],
    );
    assert.deepEqual(
      [first, second, third].flatMap((tab) => tab.errors),
      [],
    );
  },
);
