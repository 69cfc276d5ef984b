import type { Server as Listener } from 'node:net';
import { checkConfig, warn } from '../browser/protocol.js';
import type { Adapter, Driver } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { Hamok, HamokError, type HamokJoinOptions } from '../index.js';
import { setLogWriter } from '../logging.js';
import { ClientPort, type ClientStatus } from './clients.js';
import { type AnyServerConfig, type PortTlsConfig, settingsOf } from './config.js';
import { Connections } from './connections.js';
import { droppedLogLines, writeLog } from './console.js';
import { serverEngine } from './engine.js';
import { Folder } from './folder.js';
import { requireText } from './rights.js';
import { Sockets, split } from './sockets.js';
import { PortCertificate } from './tls.js';

/** The node of a server. */
export interface HamokServer extends Hamok {
  /** The load of the port for clients. Without one, all numbers are 0. */
  readonly clientStatus: ClientStatus;
  /**
   * The number of the package's lines that this process has dropped, since the console could not take them.
   *
   * So a full or closed pipe, a stopped terminal or a full disk does not stall or end a server. That does not
   * cover what your program writes, such as in `onProblem`.
   */
  readonly droppedLogLines: number;
  /**
   * Closes the connections of a user to this server. Its clients then present their tokens again. To
   * revoke rights, let `authorize` refuse the token, and then call this on each server.
   */
  disconnectUser(user: string): void;
  /**
   * Replaces `clients.tls` for all new connections. Existing connections continue.
   *
   * @throws A `HamokError` with the code `InvalidConfig` if the port has no TLS, or the new certificate cannot be
   * used. The former one then stays in use.
   */
  replacePortCertificate(tls: PortTlsConfig): void;
}

/**
 * Starts a server that forms one group with others in Node.js and in Rust (`hamok-tokio`).
 *
 * Await `waitUntilReady()` before you use its data. `close()` frees its address and its folder.
 * `stop()` keeps both, and ends all connections. After either, the process can exit.
 *
 * If its disk fails, the server emits `error` with the code `StorageFailed`, and closes. If its program blocks the
 * event loop for half of `lockTimeoutInMs`, `held` and `signal.aborted` of its guards and jobs show the loss at once.
 *
 * @example
 * const hamok = await startServer({
 *   address: '127.0.0.1:7401',
 *   seeds: ['127.0.0.1:7401', '127.0.0.1:7402', '127.0.0.1:7403'],
 *   dataDir: 'data/1',
 * });
 * await hamok.waitUntilReady();
 *
 * @throws A `HamokError` with the code `InvalidConfig`, `Unencrypted`, `Listen`, `FolderInUse`,
 * `Unsupported`, `StorageFailed`, `Damaged`, `CopiedData`, `SameAddress` or `SecondGroup`.
 */
export async function startServer(config: AnyServerConfig): Promise<HamokServer> {
  // This entry and `hamok` each have a copy of `logging.ts`.
  setLogWriter(writeLog);
  Hamok.setLogWriter(writeLog);

  checkTypes(config);
  const { address, listen = address, seeds = [] } = config;
  [address, listen, ...seeds].forEach(split);
  if (config.clients?.advertise !== undefined) split(config.clients.advertise);
  const [settings, sockets] = [settingsOf(config), new Sockets(config)];
  const [module, { host, port }] = [await serverEngine(), split(listen)];
  const listener = await sockets.listen(host, [port, port]);
  let clients;
  try {
    const own = { ...config, peerId: undefined, storage: undefined };
    const driver = Hamok.driverOf(own, settings, module);
    const server = new Server(config, driver, sockets, listener);
    clients = server.clients;
    await clients?.listen();
    return await server.start();
  } catch (error) {
    clients?.close();
    listener.close();
    throw error;
  }
}

/** A text such as `'false'` from the environment would otherwise count as true. */
function checkTypes(config: AnyServerConfig): void {
  checkConfig('startServer', config);
  const require = (holds: boolean, name: string, expected: string) => {
    if (!holds) throw new HamokError('InvalidConfig', `\`${name}\` must be ${expected}`);
  };
  const isText = (value: unknown) => typeof value === 'string';
  const { seeds = [] } = config;
  require(isText(config.address), 'address', 'a string with a host and a port');
  require(Array.isArray(seeds) && seeds.every(isText), 'seeds', 'an array of addresses');
  require(isText(config.clients?.advertise ?? ''), 'clients.advertise', 'a host and a port');
  for (const name of ['listen', 'dataDir', 'cluster'] as const) {
    require(isText(config[name] ?? ''), name, 'a string');
  }
  for (const name of ['inMemory', 'allowUnencrypted'] as const) {
    require(typeof (config[name] ?? false) === 'boolean', name, 'true or false');
  }
}

/** @internal */
export const servers = new WeakMap<Hamok, Server>();

/** How long a server waits before it reports what it waits for. */
const PERSISTENCE = 2000;
const MEASURE_INTERVAL = 1000;

/** Carries out the outputs of `hamok_server::Server`. @internal */
export class Server implements Adapter {
  readonly report: (problem: HamokError) => void;
  /** Receive the outputs of the server and of its pages, by the number of their endpoint. */
  readonly endpoints = new Map<number, { carryOut(output: Value[]): void }>();
  /** Are called when the server stops or closes. */
  readonly onStop = new Set<() => void>();
  readonly clients: ClientPort | undefined;
  readonly #surveys: ((replying: string[]) => void)[] = [];
  readonly #stopped: Promise<void>;
  #onStopped!: () => void;
  #onStarted!: (hamok: HamokServer) => void;
  #folder: Folder | undefined;
  #hamok: ServerNode | undefined;
  #operation: Promise<void> | undefined;

  constructor(
    readonly config: AnyServerConfig,
    readonly driver: Driver,
    readonly sockets: Sockets,
    private readonly listener: Listener,
  ) {
    const { onProblem = warn, dataDir } = config;
    // It may throw, or stop the server.
    this.report = (problem) => queueMicrotask(() => onProblem(problem));
    this.#folder = dataDir ? new Folder(dataDir) : undefined;
    this.#stopped = new Promise((resolve) => (this.#onStopped = resolve));
    this.endpoints.set(0, new Connections(driver, sockets, 0, listener));
    this.clients = config.clients && new ClientPort(config.clients, driver, this.report);
    driver.adapter = this;
  }

  start(): Promise<HamokServer> {
    return new Promise((resolve, reject) => {
      const failed = (error: HamokError) => void this.driver.close().then(() => reject(error));
      this.#onStarted = resolve;
      this.driver.owner = { send() {}, event() {}, failed };
      this.driver.start();
    });
  }

  /** Returns the ids of the members that reply. */
  survey(): Promise<string[]> {
    this.driver.input(['survey']);
    return new Promise((resolve) => this.#surveys.push(resolve));
  }

  carryOut([kind, ...args]: Value[]): void {
    if (typeof kind === 'number') return this.endpoints.get(kind)?.carryOut(args);
    switch (kind) {
      case 'client':
        return this.clients?.carryOut(args[0] as Value[]);
      case 'disk':
        if (this.#folder) this.#operation = this.#perform(this.#folder, args[0] as Value[]);
        return;
      case 'problem':
        return this.report(new HamokError(...(args[0] as [string, string])));
      case 'waiting':
        return void setTimeout(() => this.#reportWaiting(), PERSISTENCE).unref();
      case 'surveyed':
        return this.#surveys.shift()?.(args[0] as string[]);
      case 'started':
        this.#hamok = new ServerNode(this.config, this.driver, () => this.#follow());
        servers.set(this.#hamok, this);
        void this.#measure();
        return this.#onStarted(this.#hamok);
      case 'stopped':
        return this.#onStopped();
    }
  }

  accepts(id: number, right: number, isKey: boolean, bytes: Uint8Array): boolean {
    return this.clients?.accepts(id, right, isKey, bytes) ?? false;
  }

  async close(): Promise<void> {
    this.listener.close();
    this.onStop.forEach((listener) => listener());
    this.driver.input(['stop', this.#hamok?.hasLeft]);
    await this.#stopped;
    this.clients?.close();
    this.sockets.closeAll();
    // The folder is still open after a crash, or if the disk does not respond.
    const folder = this.#folder;
    this.#folder = undefined;
    await this.#operation;
    await folder?.unlock();
  }

  abandon(): void {
    this.#onStopped();
  }

  async #perform(folder: Folder, operation: Value[]): Promise<void> {
    const result = await folder.perform(operation).then(
      (reply) => [true, reply as Value],
      ({ code, message }: NodeJS.ErrnoException) => [false, `${code}`, `${message}`],
    );
    this.driver.input(['disk', ...result]);
  }

  /** Passes the engine what it needs to warn of certificates and of a full disk, until the server closes. */
  async #measure(): Promise<void> {
    while (this.listener.listening) {
      const validities = this.#validities();
      if (validities.length === 0 && !this.#folder) return;

      const now = Math.floor(Date.now() / 1000);
      if (validities.length > 0)
        this.driver.input(['certificates', validities.map((it) => [...it, now])]);
      const space = await this.#folder?.space();
      if (space && this.listener.listening) this.driver.input(['space', ...space]);
      await new Promise((resolve) => setTimeout(resolve, MEASURE_INTERVAL).unref());
    }
  }

  /** A certificate that both ports use is listed once. */
  #validities(): Value[][] {
    const withoutRole = ([, ...rest]: Value[]): string => rest.join();
    const ofMembers = this.sockets.certificates?.validities ?? [];
    const listed = new Set(ofMembers.map(withoutRole));

    const ofPort = this.clients?.ownPort?.certificate?.validities ?? [];
    return [...ofMembers, ...ofPort.filter((validity) => !listed.has(withoutRole(validity)))];
  }

  #reportWaiting(): void {
    const problem = this.driver.isRunning ? this.#hamok?.status.problem : undefined;
    if (problem?.code === 'Waiting') this.report(new HamokError(problem.code, problem.message));
  }

  /** Uses the network while the node runs. The address remains reserved. */
  #follow(): void {
    this.clients?.follow();
    if (this.driver.isRunning) return void this.listener.ref();
    this.listener.unref();
    this.onStop.forEach((listener) => listener());
    this.sockets.closeAll();
  }
}

class ServerNode extends Hamok implements HamokServer {
  /** Whether `leave` has succeeded, and no `join` has followed. */
  hasLeft = false;
  readonly #driver: Driver;
  readonly #onRun: () => void;

  constructor(config: AnyServerConfig, driver: Driver, onRun: () => void) {
    super(config, driver);
    [this.#driver, this.#onRun] = [driver, onRun];
  }

  get clientStatus(): ClientStatus {
    return Object.fromEntries(this.#driver.ask('clients') as []) as never;
  }

  get droppedLogLines(): number {
    return droppedLogLines();
  }

  disconnectUser(user: string): void {
    this.#driver.input(['client', 'disconnect', requireText(user)]);
  }

  replacePortCertificate(tls: PortTlsConfig): void {
    const port = servers.get(this)?.clients?.ownPort;
    if (!port?.certificate) {
      throw new HamokError('InvalidConfig', 'the server was started without `clients.tls`');
    }
    port.certificate = new PortCertificate(tls);
  }

  override start(): void {
    super.start();
    this.#onRun();
  }

  override stop(): void {
    super.stop();
    this.#onRun();
  }

  override join(options?: HamokJoinOptions): Promise<void> {
    this.hasLeft = false;
    return super.join(options);
  }

  override async leave(): Promise<void> {
    await super.leave();
    this.hasLeft = true;
  }

  protected override listenersChanged(): void {
    super.listenersChanged();
    this.#driver.input(['copyMessages', this.listenerCount('message') > 0]);
  }
}
