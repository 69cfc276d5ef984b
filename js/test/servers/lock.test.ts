import assert from 'node:assert/strict';
import { insist, scenario } from './support.js';

const NODE_OPTIONS = `--import ${new URL('old-node.mjs', import.meta.url)}`;

for (const [name, env] of [
  ['with', { NODE_OPTIONS }],
  ['without', { NODE_OPTIONS, PATH: '/nonexistent' }],
] as const) {
  scenario(
    `before Node.js 20.8, a folder admits one server, ${name} flock`,
    ['flock'],
    async (world) => {
      const [address, other] = await world.addresses();
      const dataDir = world.folder();
      await insist(world.node('examples/server.ts', [address, dataDir], env), 'set ada 7');
      const second = world.node('examples/server.ts', [other, dataDir], env);
      assert.equal(await second.ended, 1);
      assert.match(second.errors, /FolderInUse/);
    },
  );
}
