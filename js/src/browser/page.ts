import type { HamokConfig } from '../config.js';
import { HamokError } from '../error.js';
import { Hamok } from '../hamok.js';
import type { HamokJoinOptions } from '../group/membership.js';
import { Link, PIECE_BYTES } from './link.js';
import { backoff, check, checkConfig, closeSocket, isPage, warn } from './protocol.js';
import { PAGE, PROTOCOL, REFUSED } from './protocol.js';
import type { PageReport, RelayGreeting, WebSocketLike } from './protocol.js';

/** The settings of a page. */
export interface PageConfig extends Omit<HamokConfig, 'peerId' | 'metadata' | 'storage' | 'found'> {
  /** Whether the page is a learner. Default `true`: a page has no disk, and may end at any time. */
  onlyFollower?: boolean;
  /** Receives why the relay refuses the page, or that it is silent or unreachable. By default, it goes to the console. */
  onProblem?: (problem: HamokError) => void;
}

/**
 * Starts a node that joins a group of servers through a relay (`createRelay` in `hamok/node`).
 *
 * **Every member can read and change everything, so this is for trusted users.**
 *
 * The node reconnects until it is stopped or closed, and joins again if it was removed meanwhile.
 *
 * - If nothing arrives from the relay for 10 to 20 seconds, the page reports `Waiting`, and connects again. It
 *   keeps its data, also with another relay of the group.
 * - If the connection keeps failing for about 10 seconds, the page reports `Waiting`, too.
 * - On a slow network, large messages travel in pieces, so the connection remains. Calls and locks wait behind
 *   them, and can time out.
 * - A page that ends without `close()` keeps its locks for `lockTimeoutInMs`.
 * - If the servers have founded a new group, the page reports `WrongGroup`. Reload it.
 *
 * @param relay The URL of the relay, or a function that opens a new socket for each attempt.
 * @example
 * const hamok = connectToRelay('wss://example.com/hamok');
 * await hamok.waitUntilReady();
 */
export function connectToRelay(
  relay: string | URL | (() => WebSocketLike),
  config: PageConfig = {},
): Hamok {
  const isUrl = typeof relay === 'string' || typeof (relay as URL)?.href === 'string';
  const expected = 'a URL, or a function that opens a WebSocket';
  check(isUrl || typeof relay === 'function', 'connectToRelay: relay', expected);
  checkConfig('connectToRelay', config);
  if (typeof relay !== 'function' && typeof WebSocket === 'undefined') {
    throw new HamokError('Unsupported', 'there is no WebSocket; pass a function that opens one');
  }
  const open = typeof relay === 'function' ? relay : () => new WebSocket(relay);
  const page = new PageNode(open, config);
  page.start();
  return page;
}

/** The time without a message after which a socket is replaced. */
const MAX_SILENCE = 10_000;
const SILENT = 'Waiting: nothing has arrived from the relay for 10 seconds; connecting again';
/** The failed attempts before a report. Their pauses take 6 to 11 seconds. */
const QUIET_ATTEMPTS = 10;
/** A browser hides why a handshake has failed. */
const UNREACHABLE =
  'Waiting: cannot connect to the relay; check its URL, and that it accepts this user';
/** The time after which a page reports without a greeting, which may wait behind large messages. */
const REPORT_INTERVAL = 2000;
/** The time for which large messages are added to those that wait for the network. */
const MAX_BACKLOG = 50;

class PageNode extends Hamok {
  readonly #open: () => WebSocketLike;
  readonly #onProblem: (problem: HamokError) => void;
  #link: Link | undefined;
  /** Checks the socket, or opens the next one. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  #attempts = 0;
  #isSilent = false;
  #reportedAt = 0;
  /** When the socket last had no large message to send. */
  #drainedAt = 0;
  #isAdmitted = false;
  #mayRejoin = true;
  #lastProblem = '';
  #ungreeted: string[] = [];

  constructor(open: () => WebSocketLike, config: PageConfig) {
    super({ ...config, onlyFollower: config.onlyFollower ?? true, metadata: PAGE });
    [this.#open, this.#onProblem] = [open, config.onProblem ?? warn];
    this.onInternal('message', (message, to) => this.#send(message, to));
    this.onInternal('leader-changed', () => this.#updateUngreeted());
    this.onInternal('members-changed', () => this.#updateUngreeted());
    const announceEnd = () => this.#report(true);
    globalThis.addEventListener?.('pagehide', announceEnd);
    this.onInternal('close', () => {
      globalThis.removeEventListener?.('pagehide', announceEnd);
      announceEnd();
      this.#disconnect();
    });
  }

  override start(): void {
    super.start();
    if (this.run && this.#timer === undefined) this.#connect();
  }

  override stop(): void {
    super.stop();
    this.#disconnect();
  }

  override join(options?: HamokJoinOptions): Promise<void> {
    this.#mayRejoin = true;
    return super.join(options);
  }

  override leave(): Promise<void> {
    this.#mayRejoin = false;
    return super.leave();
  }

  #send(message: Uint8Array, to: string): void {
    if (!this.#isAdmitted || (this.#ungreeted.includes(to) && isHello(message))) return;
    const link = this.#link!;
    if (message.length > PIECE_BYTES) {
      // The node repeats a call that has no reply. On a slow link, the copies would take minutes.
      if (link.socket.bufferedAmount <= PIECE_BYTES) this.#drainedAt = performance.now();
      else if (performance.now() - this.#drainedAt > MAX_BACKLOG) return;
    }
    link.send(message);
  }

  /** A node without a leader greets all members. Among pages, that only overloads the relay. */
  #updateUngreeted(): void {
    const { leaderId, members } = this.status;
    const learners = leaderId ? [] : members.filter((member) => isPage(member) && !member.voter);
    this.#ungreeted = learners.map((member) => member.peerId);
  }

  #connect(): void {
    let link: Link;
    try {
      link = new Link(this.#open());
    } catch (error) {
      return this.#reconnect(`InvalidConfig: cannot open a WebSocket: ${withoutUrl(error)}`);
    }
    this.#link = link;
    // `close` follows each error. Without a listener, the package `ws` would throw the error.
    link.socket.addEventListener('error', () => {});
    link.socket.addEventListener('close', ({ code, reason }) => {
      if (link === this.#link) this.#reconnect(code === REFUSED ? reason : undefined);
    });
    link.socket.addEventListener('message', ({ data }) => {
      if (link !== this.#link) return;
      this.#isSilent = false;
      const message = link.receive(data);
      if (typeof message === 'string') this.#onGreeting(message);
      else if (message) this.accept(message);
      if (performance.now() - this.#reportedAt > REPORT_INTERVAL) this.#report(false);
    });
    this.#watch();
  }

  #watch(): void {
    this.#isSilent = true;
    const onTime = () => (this.#isSilent ? this.#reconnect(SILENT) : this.#watch());
    this.#timer = setTimeout(onTime, MAX_SILENCE);
  }

  #onGreeting(text: string): void {
    try {
      const { hamok, contacts } = JSON.parse(text) as RelayGreeting;
      if (hamok !== PROTOCOL) throw new RangeError();
      this.#isAdmitted = contacts.length > 0;
      if (this.#isAdmitted) this.setContacts(contacts, false);
    } catch {
      return this.#reconnect('Refused: the other side is not a relay of this version');
    }
    this.#report(false);
    if (!this.#isAdmitted) return;
    [this.#attempts, this.#lastProblem] = [0, ''];
    // After a failure, the next greeting causes another attempt.
    if (this.#mayRejoin && this.status.membership === 'removed') this.join().catch(() => {});
  }

  #report(leaves: boolean): void {
    const { peerId, incarnation, groupId, appliedIndex: index, ready } = this.status;
    const report = { hamok: PROTOCOL, peerId, incarnation, groupId, index, ready, leaves };
    this.#link?.send(JSON.stringify({ ...report, pieces: true } satisfies PageReport));
    this.#reportedAt = performance.now();
  }

  #reconnect(problem?: string): void {
    this.#disconnect();
    this.#timer = setTimeout(() => this.#connect(), backoff(this.#attempts++));
    if (this.#attempts > QUIET_ATTEMPTS) problem ??= UNREACHABLE;
    if (!problem || problem === this.#lastProblem) return;
    this.#lastProblem = problem;
    const [code = '', ...text] = problem.split(': ');
    this.#onProblem(new HamokError(code, text.join(': ')));
  }

  #disconnect(): void {
    const socket = this.#link?.socket;
    clearTimeout(this.#timer);
    [this.#link, this.#timer, this.#isAdmitted] = [undefined, undefined, false];
    if (socket) closeSocket(socket);
  }
}

/** Describes why a socket cannot be created. Its URL may contain a token. */
function withoutUrl(error: unknown): string {
  const text = String(error);
  if (!/^SyntaxError|[/?@]/.test(text)) return text;
  return 'check that its URL begins with ws:// or wss:// (only wss:// under HTTPS) and has no #';
}

/** Reads the code of the message, which follows the header. See `src/wire/encoding.rs`. */
function isHello(envelope: Uint8Array): boolean {
  const [hasGroup, hasRun] = [envelope[5]! & 1, envelope[5]! & 2];
  return envelope[38 + (hasGroup ? 8 : 0) + (hasRun ? 16 : 0)] === 0;
}
