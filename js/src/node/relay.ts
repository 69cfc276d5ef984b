import type { AddressInfo } from 'node:net';
import { Link } from '../browser/link.js';
import { check, checkConfig, closeSocket, isPage, PROTOCOL, REFUSED } from '../browser/protocol.js';
import type { PageReport, RelayGreeting, WebSocketLike } from '../browser/protocol.js';
import type { Value } from '../engine/values.js';
import { HamokError, type Hamok } from '../index.js';
import { Connections } from './connections.js';
import { servers, type Server } from './server.js';
import { split } from './sockets.js';

/** The settings of a relay. */
export interface RelayConfig {
  /**
   * The first and the last port for pages. Each page gets one, at the host of the server, since
   * servers expect one node per address. Only servers need to reach them. Default: any free ports.
   *
   * They use the TLS settings of the server.
   */
  ports?: [number, number];
  /**
   * The most pages in the group, of all relays. A group has at most 63 members. Default 50.
   *
   * Further pages report `Refused`, and wait.
   */
  maxPages?: number;
  /**
   * The time after which a page that no relay serves is removed from the group. Default 10,000.
   *
   * That applies if the browser is killed. A page that is frozen or cut off is removed 15 seconds later than that,
   * and joins again when it returns. A page that is closed or reloaded is removed within seconds.
   */
  removeAfterInMs?: number;
}

/** Connects pages to the group of a server. It ends with that server. */
export interface Relay {
  /**
   * Serves a page that has called `connectToRelay`.
   *
   * **Authenticate the user first, and check the origin.** The page can read and change everything.
   */
  accept(socket: WebSocketLike): void;
}

/**
 * Creates the relay of a server. Pass it the sockets of your WebSocket server.
 *
 * Each load of a page is a new learner, which the relay removes when the page has ended. To exclude a user, close the
 * socket and refuse further connections, since a page that is only removed from the group joins again.
 *
 * @param hamok The result of `startServer`.
 * @example
 * const relay = createRelay(hamok);
 * new WebSocketServer({ port: 7400, verifyClient }).on('connection', (it) => relay.accept(it));
 */
export function createRelay(hamok: Hamok, config: RelayConfig = {}): Relay {
  const server = servers.get(hamok);
  if (!server) throw new HamokError('InvalidConfig', 'a relay needs the result of startServer');
  checkRelayConfig(config);
  const pages = new Pages(hamok, server, config);
  // `util.inspect` would show the fields of `pages`, which lead to the private key of the server.
  return { accept: (socket) => pages.accept(socket) };
}

function checkRelayConfig(config: RelayConfig): void {
  checkConfig('createRelay', config);
  for (const name of ['maxPages', 'removeAfterInMs'] as const) {
    const value = config[name] ?? 0;
    check(
      typeof value === 'number' && value >= 0,
      `createRelay: ${name}`,
      'a number of at least 0',
    );
  }
  const ports = config.ports ?? [0, 0];
  const isPort = (port: number) => Number.isInteger(port) && port >= 0 && port < 65536;
  const isPair = Array.isArray(ports) && ports.length === 2 && ports.every(isPort);
  check(isPair && ports[0] <= ports[1], 'createRelay: ports', 'the first and the last port');
}

/** The seconds without a message after which the socket of a page is closed. */
const MAX_SILENCE = 15;
const INVALID = 'Refused: invalid message';
const MAX_SOCKETS = 256;
const MAX_REPORT_LENGTH = 1024;

let lastEndpoint = 0;

class Pages implements Relay {
  readonly all = new Set<Page>();
  /** When to check each member that is a page without a socket here, and remove it. */
  readonly #deadlines = new Map<string, number>();
  #isRemoving = false;

  constructor(
    readonly hamok: Hamok,
    readonly server: Server,
    readonly config: RelayConfig,
  ) {
    const onTime = () => (hamok.run ? this.#check() : hamok.closed && clearInterval(timer));
    const timer = setInterval(onTime, 1000).unref();
    server.onStop.add(() => this.all.forEach((page) => page.close()));
  }

  accept(socket: WebSocketLike): void {
    const page = new Page(this, new Link(socket));
    if (!this.hamok.run || this.all.size > MAX_SOCKETS) page.close();
    else page.greet();
  }

  /** Returns why a page must not connect. */
  objection({ peerId, groupId }: PageReport): string | undefined {
    const { status } = this.hamok;
    if (groupId !== undefined && groupId !== status.groupId) {
      return 'WrongGroup: the servers have another group than this page; reload it';
    }
    if (status.members.some((member) => member.peerId === peerId && !isPage(member))) {
      return 'Refused: a server has the id of this page';
    }
    const pages = new Set([...this.#members(), ...[...this.all].flatMap((page) => page.id ?? [])]);
    const isFull = !pages.has(peerId) && pages.size >= (this.config.maxPages ?? 50);
    return isFull ? 'Refused: the group has as many pages as `maxPages` allows' : undefined;
  }

  /** Removes a page from the group soon, unless a relay serves it. */
  onLeft(id: string): void {
    this.#deadlines.set(id, 0);
  }

  #members(): string[] {
    return this.hamok.status.members.filter(isPage).map((member) => member.peerId);
  }

  #serves(id: string): boolean {
    return [...this.all].some((page) => page.id === id);
  }

  #check(): void {
    this.all.forEach((page) => page.check());
    const absent = this.#members().filter((id) => !this.#serves(id));
    const [deadlines, now] = [this.#deadlines, performance.now()];
    deadlines.forEach((_, id) => absent.includes(id) || deadlines.delete(id));
    absent.forEach((id) => deadlines.has(id) || this.#postpone(id));
    const due = absent.filter((id) => (deadlines.get(id) ?? now) < now);
    if (this.#isRemoving || due.length === 0) return;
    this.#isRemoving = true;
    void this.#remove(due).finally(() => (this.#isRemoving = false));
  }

  /** A mistake is safe: a page that was removed joins again. A failed removal is repeated. */
  async #remove(ids: string[]): Promise<void> {
    const replying = await this.server.survey();
    for (const id of ids) {
      if (replying.includes(id) || this.#serves(id)) this.#postpone(id);
      else await this.hamok.removeRemotePeerId(id).catch(() => {});
    }
  }

  #postpone(id: string): void {
    this.#deadlines.set(id, performance.now() + (this.config.removeAfterInMs ?? 10_000));
  }
}

/** The socket of a page. To the other members, the page is a server without a disk. */
class Page {
  readonly #endpoint = ++lastEndpoint;
  /** Set once the page is admitted. */
  id: string | undefined;
  /** Set once servers can connect. */
  #connections: Connections | undefined;
  #silence = 0;

  constructor(
    private readonly pages: Pages,
    private readonly link: Link,
  ) {
    const { socket } = link;
    pages.server.endpoints.set(this.#endpoint, this);
    pages.all.add(this);
    socket.addEventListener('error', () => this.close());
    socket.addEventListener('close', () => this.close());
    socket.addEventListener('message', ({ data }) => {
      if (!pages.all.has(this)) return;
      this.#silence = 0;
      const message = link.receive(data);
      if (typeof message === 'string') this.#onReport(parseReport(message));
      else if (!this.id) this.close(INVALID);
      else if (message) this.#pass('forward', this.id, message);
    });
  }

  carryOut(output: Value[]): void {
    if (output[0] === 'deliver') this.link.send(output[1] as Uint8Array);
    else if (output[0] === 'invalid') this.close(INVALID);
    else this.#connections?.carryOut(output);
  }

  /** The page replies with a report. It needs no timer for that, which a browser may delay. */
  greet(): void {
    const contacts = this.#connections ? [this.pages.hamok.localPeerId] : [];
    const greeting: RelayGreeting = { hamok: PROTOCOL, contacts, pieces: true };
    this.link.send(JSON.stringify(greeting));
  }

  check(): void {
    if (++this.#silence > MAX_SILENCE) return this.close();
    this.greet();
  }

  close(refusal?: string): void {
    if (!this.pages.all.delete(this)) return;
    this.pages.server.endpoints.delete(this.#endpoint);
    this.#connections?.close();
    this.#pass('close');
    closeSocket(this.link.socket, refusal ? REFUSED : 1000, refusal);
  }

  #onReport(report: PageReport | undefined): void {
    const { pages, id } = this;
    if (!report || (id && id !== report.peerId)) return this.close(INVALID);
    if (id) {
      if (!report.leaves) return this.#pass('progress', report.index, report.ready);
      this.close();
      return pages.onLeft(id);
    }
    // The next greeting causes another attempt.
    if (!pages.hamok.status.ready) return;
    const objection = pages.objection(report);
    if (objection) return this.close(objection);
    pages.all.forEach((page) => page.id === report.peerId && page.close());
    this.id = report.peerId;
    this.#listen(report).catch((problem: HamokError) => {
      this.close('Refused: the relay has no free port');
      pages.server.report(problem);
    });
  }

  async #listen({ peerId, incarnation, index, ready }: PageReport): Promise<void> {
    const { sockets, driver, config } = this.pages.server;
    const { host } = split(config.listen ?? config.address);
    const listener = await sockets.listen(host, this.pages.config.ports ?? [0, 0]);
    if (!this.pages.all.has(this)) return void listener.close();
    this.#connections = new Connections(driver, sockets, this.#endpoint, listener);
    const address = config.address.replace(/\d+$/, `${(listener.address() as AddressInfo).port}`);
    this.#pass('open', peerId, incarnation, address);
    this.#pass('progress', index, ready);
    this.greet();
  }

  #pass(...input: Value[]): void {
    this.pages.server.driver.input(['page', this.#endpoint, ...input]);
  }
}

function parseReport(data: string): PageReport | undefined {
  const isId = (id: unknown) =>
    typeof id === 'string' && String(BigInt.asUintN(64, BigInt(id))) === id;
  try {
    if (data.length > MAX_REPORT_LENGTH) return undefined;
    const report = JSON.parse(data) as PageReport;
    const { hamok, peerId, incarnation, index } = report;
    const isValid = isId(peerId) && isId(incarnation) && Number.isSafeInteger(index) && index >= 0;
    return hamok === PROTOCOL && isValid ? { ...report, ready: report.ready === true } : undefined;
  } catch {
    return undefined;
  }
}
