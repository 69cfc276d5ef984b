// Addresses, folders and processes for the tests of servers and pages. All end with their test.

import assert from 'node:assert/strict';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Hamok, HamokError } from 'hamok';
import {
  startServer,
  type ClientPortConfig,
  type ServerConfig,
  type SharedPortConfig,
} from 'hamok/node';
import { openOrders } from '../../examples/orders.js';
import { needs, program } from '../support/needs.js';

export const PACKAGE = fileURLToPath(new URL('../..', import.meta.url));
/** Only a failing test waits this long. */
export const PATIENCE = 120_000;

/** Defines a test that needs these programs. If it fails, it shows their last log lines. */
export function scenario(name: string, programs: string[], run: (world: World) => Promise<void>) {
  void test(name, { ...needs(...programs), timeout: 3 * PATIENCE }, async (context) => {
    programs.forEach(program);
    const world = new World(context);
    await run(world).catch((error) => {
      world.logs.slice(-60).forEach((line) => context.diagnostic(line));
      throw error;
    });
  });
}

/** Repeats a check until it returns a true value. A check that throws is repeated, too. */
export async function until<T>(what: string, check: () => T | Promise<T>): Promise<NonNullable<T>> {
  let cause: unknown;
  for (const begun = performance.now(); performance.now() - begun < PATIENCE; await sleep(20)) {
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`timeout while waiting until ${what}`, { cause });
}

/** A member that executes the orders of `examples/orders.ts`. */
export interface Party {
  ask(order: string): Promise<string>;
}

/** Repeats an order until it succeeds. On a busy machine, any call may time out. */
export async function insist(party: Party, order: string): Promise<string> {
  for (const begun = performance.now(); ; await sleep(50)) {
    const reply = await party.ask(order);
    if (!reply.startsWith('error')) return reply;
    assert.ok(performance.now() - begun < PATIENCE, `${order}: ${reply}`);
  }
}

let writes = 0;

/** Checks that each party reads what each has written. */
export async function assertShared(...parties: Party[]): Promise<void> {
  for (const writer of parties) {
    const level = ++writes;
    await insist(writer, `set shared ${level}`);
    for (const reader of parties) assert.equal(await insist(reader, 'get shared'), `${level}`);
  }
}

/** A server in the process of the test. */
export interface Local extends Party {
  hamok: Hamok;
  problems: HamokError[];
}

export function asParty(hamok: Hamok): Party {
  const execute = openOrders(hamok);
  return {
    ask: (order) => until('a node is ready', () => hamok.status.ready).then(() => execute(order)),
  };
}

export class World {
  readonly logs: string[] = [];
  readonly #root = mkdtempSync(join(tmpdir(), 'hamok-'));
  readonly #cleanups: (() => unknown)[] = [];
  #folders = 0;

  constructor(context: TestContext) {
    context.after(async () => {
      await Promise.allSettled(this.#cleanups.map(async (cleanup) => cleanup()));
      rmSync(this.#root, { recursive: true, force: true, maxRetries: 10 });
    });
  }

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  /** Returns the path of a folder that does not exist yet. */
  folder(): string {
    return join(this.#root, `${++this.#folders}`);
  }

  /**
   * Returns eight free addresses with consecutive ports. The system gives them to no connection
   * while a server restarts, and a listener at the port before them keeps other tests away.
   */
  async addresses(): Promise<[string, string, string, string, string, string, string, string]> {
    for (let attempt = 0; attempt < 100; attempt++) {
      const first = 12_000 + 9 * Math.floor(Math.random() * 800);
      const guard = await listen(first);
      if (!guard) continue;
      this.defer(() => guard.close());
      const ports = [1, 2, 3, 4, 5, 6, 7, 8].map((offset) => first + offset);
      const probes = await Promise.all(ports.map(listen));
      probes.forEach((probe) => probe?.close());
      if (probes.every(Boolean)) return ports.map((port) => `127.0.0.1:${port}`) as never;
    }
    throw new Error('there are no free ports');
  }

  async local(config: ServerConfig<ClientPortConfig | SharedPortConfig>): Promise<Local> {
    const problems: HamokError[] = [];
    const onProblem = (problem: HamokError) => {
      problems.push(problem);
      this.logs.push(`${config.address}: ${problem.message}`);
    };
    // A child process that another test is starting briefly has the ports and locks of this one.
    const start = (attempts: number): Promise<Hamok> =>
      startServer({ inMemory: !config.dataDir, onProblem, ...config }).catch(
        (error: HamokError) => {
          if (attempts === 1 || !/Listen|FolderInUse/.test(error.code)) throw error;
          return sleep(200).then(() => start(attempts - 1));
        },
      );
    const hamok = await start(4);
    this.defer(() => hamok.close());
    return { hamok, problems, ...asParty(hamok) };
  }

  rust(args: string[], env: NodeJS.ProcessEnv = {}): Program {
    return new Program(this, program('with_typescript'), args, env);
  }

  released(args: string[]): Program {
    return new Program(this, program('HAMOK_RELEASED_SERVER'), ['serve', ...args], {});
  }

  node(script: string, args: string[], env: NodeJS.ProcessEnv = {}): Program {
    return new Program(this, process.execPath, ['--import', 'tsx', script, ...args], env);
  }
}

/** A process that replies to each line of its input with one line. */
export class Program implements Party {
  errors = '';
  /** Resolves with the exit code. */
  ended!: Promise<number | null>;
  #child!: ChildProcessWithoutNullStreams;
  #lines!: AsyncIterator<string, undefined>;

  constructor(
    private readonly world: World,
    private readonly command: string,
    private readonly args: string[],
    private readonly env: NodeJS.ProcessEnv,
  ) {
    this.start();
    world.defer(() => this.kill());
  }

  start(): void {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ...this.env };
    const child = (this.#child = spawn(this.command, this.args, { cwd: PACKAGE, env }));
    this.ended = once(child, 'close').then(([code]) => code as number | null);
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.stdin.on('error', () => {});
    createInterface({ input: child.stderr }).on('line', (line) => {
      this.errors += `${line}\n`;
      this.world.logs.push(`${child.pid}: ${line}`);
    });
  }

  ask(order: string): Promise<string> {
    this.#child.stdin.write(`${order}\n`);
    return this.line();
  }

  async line(): Promise<string> {
    const { value } = await this.#lines.next();
    if (value === undefined) throw new Error(`the process has ended: ${this.errors}`);
    return value;
  }

  /** Ends the input, and returns the exit code. */
  finish(): Promise<number | null> {
    this.#child.stdin.end();
    return this.ended;
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#child.kill(signal);
    await this.ended;
  }
}

export function portOf(address: string): number {
  return Number(address.split(':')[1]);
}

export function reports(server: { problems: HamokError[] }, code: string): Promise<HamokError> {
  return until(`${code} is reported`, () => server.problems.find((it) => it.code === code));
}

async function listen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  return once(server, 'listening').then(
    () => server,
    () => undefined,
  );
}
