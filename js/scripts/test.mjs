// Runs all tests, or the files in the arguments. Node.js 20 neither finds `.ts` files nor takes globs.

import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';

const all = readdirSync('test', { recursive: true }).filter((name) => name.endsWith('.test.ts'));
const files = process.argv.length > 2 ? process.argv.slice(2) : all.map((name) => `test/${name}`);
const options = ['--import', 'tsx', '--test', '--test-reporter=spec'];
process.exit(spawnSync(process.execPath, [...options, ...files], { stdio: 'inherit' }).status ?? 1);
