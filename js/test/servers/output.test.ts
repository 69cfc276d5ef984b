// No state of the standard output or error ends or stalls a server.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { PACKAGE, type World, scenario } from './support.js';

interface Outcome {
  dropped: number;
  ownError?: string;
  /** What the commands have printed. */
  printed: string;
}

/** Runs commands of bash, in a folder with `noisy.mjs`. Descriptor 5 keeps `pipe` open. */
async function run(world: World, commands: string): Promise<Outcome> {
  const cwd = world.folder();
  mkdirSync(cwd);
  // A worker cannot load TypeScript.
  const entryPoints = [join(PACKAGE, 'test/servers/noisy.ts')];
  const outfile = join(cwd, 'noisy.mjs');
  buildSync({ entryPoints, outfile, bundle: true, format: 'esm', platform: 'node' });

  const env = {
    PATH: process.env.PATH,
    NODE: `timeout --foreground -s KILL 100 ${process.execPath}`,
    ADDRESSES: (await world.addresses()).join(),
  };
  const script = `set -e; mkfifo pipe; exec 5<>pipe; ${commands}`;
  const options = { cwd, env, maxBuffer: 4 << 20 };
  const { stdout } = await promisify(execFile)('bash', ['-c', script], options);
  return { ...JSON.parse(readFileSync(join(cwd, 'report'), 'utf8')), printed: stdout };
}

scenario('a file gets all lines', ['bash'], async (world) => {
  const { dropped, printed } = await run(world, '$NODE noisy.mjs &>file; cat file');
  assert.equal(dropped, 0);
  assert.equal(printed.match(/^x{1000}$/gm)?.length, 2000);
  assert.match(printed, /leader-changed[^]*the last words/);
});

scenario('a full disk only drops lines', ['bash'], async (world) => {
  const { dropped } = await run(world, '$NODE noisy.mjs &>/dev/full');
  assert.ok(dropped > 2000, `${dropped}`);
});

scenario('a closed pipe only fails the writes of the application', ['bash'], async (world) => {
  const commands = 'exec 6>pipe 5<&-; ALSO=write $NODE noisy.mjs >&6 2>&6';
  const { dropped, ownError } = await run(world, commands);
  assert.ok(dropped > 2000, `${dropped}`);
  assert.equal(ownError, 'EPIPE');
});

const WORKER = `worker = new worker_threads.Worker('./noisy.mjs', { stdout: true, stderr: true })`;
const READ = `worker.stdout.resume(); worker.stderr.pipe(fs.createWriteStream('file'))`;
const HAS_REPORT = `fs.existsSync('report') && fs.statSync('report').size`;
const EXIT = `setInterval(() => ${HAS_REPORT} && process.exit(), 50)`;

/** Runs the parent of a worker, which writes the worker's log to a file. Returns the number of dropped lines. */
async function checkParent(world: World, program: string): Promise<number> {
  const commands = `$NODE -e "${WORKER}; ${program}" &>direct; [ ! -s direct ]; cat file`;
  const { dropped, printed } = await run(world, commands);

  // A busy machine causes warnings, which may be among the dropped lines.
  const total = dropped + (printed.match(/^x{1000}$/gm)?.length ?? 0);
  assert.ok(total >= 2000 && total < 2010, `${total}`);
  assert.match(printed, /the last words/);
  return dropped;
}

scenario('the parent of a worker gets the lines in its streams', ['bash'], async (world) => {
  await checkParent(world, READ);
});

scenario('a late parent gets the last lines of a worker', ['bash'], async (world) => {
  const program = `timer = setInterval(() => { if (${HAS_REPORT}) { clearInterval(timer); ${READ} } }, 50)`;
  const dropped = await checkParent(world, program);
  assert.ok(dropped > 500, `${dropped}`);
});

scenario('a replaced stream of a worker gets each waiting line once', ['bash'], async (world) => {
  const commands = `ALSO=replace $NODE -e "${WORKER}; ${EXIT}"; cat replaced`;
  const { dropped, printed } = await run(world, commands);
  const written = printed.match(/^x{1000}$/gm)?.length ?? 0;
  assert.ok(written > 500 && written + dropped < 2010, `${written} and ${dropped}`);
});

scenario('a worker drops lines if its parent does not read them', ['bash'], async (world) => {
  const { dropped } = await run(world, `$NODE -e "${WORKER}; ${EXIT}"`);
  assert.ok(dropped > 500 && dropped < 1100, `${dropped}`);
});

scenario('a closed pipe does not end a server in a worker', ['bash'], async (world) => {
  const program = `new worker_threads.Worker('./noisy.mjs')`;
  const { dropped } = await run(world, `exec 6>pipe 5<&-; $NODE -e "${program}" >&6 2>&6`);
  assert.ok(dropped > 2000, `${dropped}`);
});

scenario(
  'a full pipe that blocks stalls neither a server nor its exit',
  ['bash'],
  async (world) => {
    const { dropped } = await run(world, 'ALSO=child $NODE noisy.mjs &>pipe');
    assert.ok(dropped > 500 && dropped < 1000, `${dropped}`);
  },
);

scenario(
  'a late reader gets the last lines, and the number of the others',
  ['bash'],
  async (world) => {
    const { printed } = await run(
      world,
      `exec 6<pipe 7>pipe 5<&-; $NODE noisy.mjs >/dev/null 2>&7 & exec 7>&-
    until [ -s report ] || ! kill -0 $!; do sleep 0.1; done; cat <&6; wait $!`,
    );
    const dropped = Number(
      /the last words[^]*dropped log lines.*total=(\d+)\n$/.exec(printed)?.[1],
    );
    assert.equal(printed.match(/^x{1000}$/gm)?.length, 2000 - dropped);
  },
);

scenario('a stopped terminal does not stall a server', ['bash', 'script'], async (world) => {
  // The shell in the terminal waits for the line after Ctrl-S.
  const { dropped, printed } = await run(
    world,
    `printf '\\023\\n' >&5; SHELL=bash script -qec 'read; $NODE noisy.mjs' /dev/null <&5`,
  );
  assert.ok(dropped > 500, `${dropped}`);
  assert.doesNotMatch(printed, /xxx/);
});
