// What pages and servers share.
//
// On the WebSocket between a page and its relay, each binary message is an envelope or a bundle.
// Text messages are JSON: a greeting of the relay each second, and a report of the page in reply.
// `link.ts` describes how large messages are sent.

import { HamokError } from '../error.js';
import { log } from '../logging.js';

/** The parts of a WebSocket that hamok uses. Browsers and the package `ws` provide them. */
export interface WebSocketLike {
  /** hamok sets it to `arraybuffer`. */
  binaryType: string;
  /** 1 while the socket is open. */
  readonly readyState: number;
  /** The number of bytes that wait to be sent. */
  readonly bufferedAmount: number;
  /** Sends a string or a `Uint8Array`. Since TypeScript 6, the `WebSocket` of browsers does not accept that type in full. */
  send(data: any): void;
  /** Begins to close the socket. */
  close(code?: number, reason?: string): void;
  /** Closes the socket without waiting for the other side. */
  terminate?(): void;
  /** Adds a listener for messages. */
  addEventListener(type: 'message', listener: (event: { data: unknown }) => void): void;
  /** Adds a listener for the end of the socket. */
  addEventListener(
    type: 'close',
    listener: (event: { code: number; reason: string }) => void,
  ): void;
  /** Adds a listener for failures. */
  addEventListener(type: 'error', listener: () => void): void;
}

export interface RelayGreeting {
  hamok: number;
  /** Empty until the relay has admitted the page. */
  contacts: string[];
  /** Without it, a page of release 0.1.6 would send large messages whole. */
  pieces: true;
}

export interface PageReport {
  hamok: number;
  peerId: string;
  incarnation: string;
  groupId: string | undefined;
  index: number;
  ready: boolean;
  /** Whether the page ends. */
  leaves: boolean;
  /** Without it, a relay of release 0.1.6 would send large messages whole. */
  pieces: true;
}

export const PROTOCOL = 1;
/** The code with which a relay closes a socket that it refuses. The reason is `Code: text`. */
export const REFUSED = 4000;
/** The metadata of a page. It is not UTF-8, so servers do not take it for an address. */
export const PAGE = /* @__PURE__ */ Uint8Array.of(0xff, 0x70);

export function isPage({ metadata }: { metadata: Uint8Array }): boolean {
  return metadata[0] === PAGE[0] && metadata[1] === PAGE[1];
}

export function closeSocket(socket: WebSocketLike, code?: number, reason?: string): void {
  socket.close(code, reason);
  // Another side that does not reply would keep a process of Node.js alive.
  if (socket.terminate) setTimeout(() => socket.terminate?.(), 1000).unref?.();
}

/** Returns a delay that doubles. It is random, so that nodes do not return together. */
export function backoff(attempts: number, limit = 2000): number {
  return (Math.min(50 * 2 ** attempts, limit) * (1 + Math.random())) / 2;
}

export function warn(problem: Error): void {
  log('warn', `hamok: ${problem.message}`);
}

/** Checks an argument. The error omits its value, which may be a URL with a token. */
export function check(holds: unknown, name: string, expected: string): void {
  if (!holds) throw new HamokError('InvalidArgument', `${name} must be ${expected}`);
}

/** Checks the settings that were passed to a function. */
export function checkConfig(caller: string, config: unknown): void {
  const isObject = typeof config === 'object' && config !== null && !Array.isArray(config);
  check(isObject, `${caller}: config`, 'an object');
  const { onProblem } = config as { onProblem?: unknown };
  check(typeof (onProblem ?? warn) === 'function', `${caller}: onProblem`, 'a function');
}
