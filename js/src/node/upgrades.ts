// Takes the WebSockets of one path from an HTTP server, and leaves all other requests to the application.

import type { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { HamokError } from '../index.js';

/** The types of Node.js only have this property as an option. */
export interface HttpServer extends EventEmitter {
  shouldUpgradeCallback: (request: IncomingMessage) => boolean;
}

/** Gets a socket from which the whole request can be read again. */
type UpgradeHandler = (request: IncomingMessage, socket: Socket) => void;

/** The arguments of the event `upgrade`. `rest` has the bytes that have arrived after the headers. */
type Upgrade = [request: IncomingMessage, socket: Socket, rest: Buffer];

const routers = new WeakMap<HttpServer, UpgradeRouter>();

/** The paths that hamok serves on one HTTP server. */
export class UpgradeRouter {
  readonly #handlers = new Map<string, UpgradeHandler>();
  /** Node.js only emits `upgrade` while that event has a listener. */
  readonly #listener = (): void => {};

  static of(server: HttpServer): UpgradeRouter {
    const router = routers.get(server) ?? new UpgradeRouter(server);
    routers.set(server, router);
    return router;
  }

  /** The wrappers are never removed, since another library may have wrapped them in turn. */
  private constructor(private readonly server: HttpServer) {
    // A listener cannot hide an event from the others, and that of `ws` responds to every path.
    const emit = server.emit.bind(server);
    server.emit = (event: string | symbol, ...args: unknown[]): boolean => {
      if (event === 'upgrade' && this.#take(...(args as Upgrade))) return true;
      return emit(event, ...args);
    };

    // Without our listener, Node.js would treat other upgrades as ordinary requests. Some clients depend on that, such
    // as `curl --http2`, which offers an upgrade to HTTP/2.
    const shouldUpgrade = server.shouldUpgradeCallback.bind(server);
    server.shouldUpgradeCallback = (request) => {
      if (this.#handlerOf(request)) return true;
      return !this.#isOnlyListener() && shouldUpgrade(request);
    };
  }

  add(path: string, handler: UpgradeHandler): void {
    if (this.#handlers.has(path)) {
      const advice = 'close that node first, or set another `clients.path`';
      throw new HamokError('Listen', `another node serves ${path} on this HTTP server; ${advice}`);
    }

    // It runs first, so that it also counts a listener that was added with `once`.
    if (this.#handlers.size === 0) this.server.prependListener('upgrade', this.#listener);
    this.#handlers.set(path, handler);
  }

  /** Has no effect if the path belongs to another handler. */
  remove(path: string, handler: UpgradeHandler): void {
    if (this.#handlers.get(path) === handler) this.#handlers.delete(path);
    if (this.#handlers.size === 0) this.server.off('upgrade', this.#listener);
  }

  #isOnlyListener(): boolean {
    return this.#handlers.size > 0 && this.server.listenerCount('upgrade') === 1;
  }

  #take(request: IncomingMessage, socket: Socket, rest: Buffer): boolean {
    const handler = this.#handlerOf(request);
    if (!handler) return false;

    unread(socket, request, rest);
    handler(request, socket);
    return true;
  }

  #handlerOf({ method, url = '', headers }: IncomingMessage): UpgradeHandler | undefined {
    const isWebSocket = method === 'GET' && headers.upgrade?.toLowerCase() === 'websocket';
    const hasBody = 'transfer-encoding' in headers || Number(headers['content-length']) > 0;
    if (!isWebSocket || hasBody) return undefined;

    return this.#handlers.get(url.split('?', 1)[0]!);
  }
}

/** Puts a parsed request back into its socket. */
function unread(socket: Socket, request: IncomingMessage, rest: Buffer): void {
  const { method, url, httpVersion, headers } = request;
  let text = `${method} ${url} HTTP/${httpVersion}\r\n`;
  for (const [name, values = []] of Object.entries(headers)) {
    for (const value of [values].flat()) text += `${name}: ${value}\r\n`;
  }

  socket.unshift(Buffer.concat([Buffer.from(`${text}\r\n`, 'latin1'), rest]));
}
