// Runs all tests, or the files in the arguments.

import { spawnSync } from 'node:child_process';

const files = process.argv.length > 2 ? process.argv.slice(2) : ['test/**/*.test.ts'];
const options = ['--import', 'tsx', '--test', '--test-reporter=spec'];
process.exit(spawnSync(process.execPath, [...options, ...files], { stdio: 'inherit' }).status ?? 1);
