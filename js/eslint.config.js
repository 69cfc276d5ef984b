import js from '@eslint/js';
import { defineConfig, globalIgnores } from 'eslint/config';
import hooks from 'eslint-plugin-react-hooks';
import globals from 'globals';
import typescript from 'typescript-eslint';

/** The files that are older than the linter, by folder. Never add one. */
const EXEMPT = {
  bench: 'writes.ts',
  examples: 'orders.ts quick-start.ts record.ts redis.ts relay.ts server.ts tickets.ts',
  'examples/page': 'page.ts',
  playground: 'dom.ts graph.ts main.ts program.ts rows.ts',
  scripts: 'build.mjs notices.mjs playground.mjs test.mjs',
  src: `bytes.ts codec.ts config.ts error.ts events.ts fence.ts hamok.ts index.ts log.ts
    run.ts status.ts transaction.ts`,
  'src/browser': 'database.ts index.ts page.ts protocol.ts tabs.ts',
  'src/cbor': 'any.ts format.ts type.ts types.ts',
  'src/collections': `collection.ts emitter.ts jobs.ts keyed.ts leases.ts lock.ts map.ts queue.ts
    record.ts remote-map.ts remote-store.ts schedule.ts worker.ts`,
  'src/engine': 'driver.ts instance.ts module.ts time.ts values.ts writes.ts',
  'src/node': 'index.ts lock.ts relay.ts sockets.ts',
  test: `cbor.test.ts collections.test.ts coordination.test.ts examples.test.ts
    hamok.test.ts package.test.ts playground.test.ts remote-map.test.ts
    replay.test.ts`,
  'test/browser': 'kills.test.ts relay.test.ts support.ts tabs.test.ts',
  'test/servers': 'ending.ts folder.test.ts group.test.ts rust.test.ts support.ts',
  'test/support': 'chromium.ts group.ts native.ts needs.ts',
};

const exempt = Object.entries(EXEMPT).flatMap(([folder, names]) =>
  names.split(/\s+/).map((name) => `${folder}/${name}`),
);

export default defineConfig(
  globalIgnores(['build/', 'dist/', 'playground/dist/', ...exempt]),
  js.configs.recommended,
  typescript.configs.recommended,
  hooks.configs.flat.recommended,
  { files: ['**/*.{js,mjs,cjs}'], languageOptions: { globals: globals.node } },
);
