import assert from 'node:assert/strict';
import { assertShared, insist, portOf, scenario, until } from '../servers/support.js';
import { startBrowser } from './support.js';

scenario('tabs keep their data while any of them are closed', ['chromium'], async (world) => {
  const [address, web] = await world.addresses();
  const server = world.node('examples/relay.ts', [`${portOf(web)}`, address, world.folder()]);
  const [browser] = await Promise.all([startBrowser(world), server.line()]);
  const open = () => browser.open(`http://${web}/`);
  const first = await open();
  await insist(first, 'set ada 7');
  const [second, third] = [await open(), await open()];
  await assertShared(first, second, third);

  await insist(third, 'lock');
  await insist(third, 'set bob 8');
  await Promise.all([third.page.close(), first.page.close()]);
  assert.equal(await insist(second, 'get bob'), '8');
  await insist(second, 'lock');
  await until('only it and the voter remain', async () => (await second.ask('members')) === '2');

  await second.page.reload();
  assert.deepEqual([await insist(second, 'get ada'), await insist(second, 'get bob')], ['7', '8']);
  assert.deepEqual(
    [first, second, third].flatMap((tab) => tab.errors),
    [],
  );
});
