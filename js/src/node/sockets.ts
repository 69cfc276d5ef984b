import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import * as net from 'node:net';
import * as tls from 'node:tls';
import { HamokError } from '../index.js';
import type { AnyServerConfig } from './config.js';
import { Certificates } from './tls.js';

const MAX_ADDRESS_BYTES = 255;
const HANDSHAKE_TIMEOUT = 5000;
const MAX_CONNECTIONS = 512;

/** Opens and accepts connections, with or without TLS. */
export class Sockets {
  readonly certificates: Certificates | undefined;
  /** Whether only the user of this process and root may be at the other end of a connection. */
  readonly checksUsers: boolean;
  readonly #mayBePublic: boolean;
  readonly #open = new Set<net.Socket>();

  constructor(config: AnyServerConfig) {
    this.#mayBePublic = Boolean(config.tls) || config.allowUnencrypted === true;
    this.checksUsers = !this.#mayBePublic && process.platform === 'linux';
    if (config.tls) this.certificates = new Certificates(config.tls, split(config.address).host);
  }

  /** Listens at the first free port of a range. */
  listen(host: string, ports: [number, number]): Promise<net.Server> {
    const advice = 'set `tls`, or `allowUnencrypted` if only members can reach the address';
    return listen(this.#createServer(), host, ports, this.#mayBePublic ? undefined : advice);
  }

  /** Connects to one of the IP addresses of an address. */
  connect(address: string, ip: string, onOpen: () => void): net.Socket {
    const [{ host }, target] = [split(address), split(ip)];
    const secureContext = this.certificates?.context;
    const name = net.isIP(host) ? {} : { servername: host };
    const socket = secureContext
      ? tls.connect({ ...target, ...name, secureContext, rejectUnauthorized: true }, onOpen)
      : net.connect(target, onOpen);
    return this.#track(socket);
  }

  /** Passes the connections of a listener to a function, after the handshake of TLS. */
  accept(listener: net.Server, onOpen: (socket: net.Socket) => void): void {
    listener.on(this.certificates ? 'secureConnection' : 'connection', onOpen);
  }

  closeAll(): void {
    this.#open.forEach((socket) => socket.destroy());
  }

  #createServer(): net.Server {
    const checks = { requestCert: true, rejectUnauthorized: true };
    const server: net.Server = this.certificates
      ? tls.createServer({
          ...this.certificates.options,
          ...checks,
          handshakeTimeout: HANDSHAKE_TIMEOUT,
        })
      : net.createServer();
    server.maxConnections = MAX_CONNECTIONS;
    server.on('connection', (socket) => this.#track(socket));
    server.on('tlsClientError', (_, socket: net.Socket) => socket.destroy());
    // The sender repeats a connection that could not be accepted.
    return server.on('error', () => {});
  }

  #track(socket: net.Socket): net.Socket {
    this.#open.add(socket);
    return socket.on('close', () => this.#open.delete(socket));
  }
}

/** Listens at the first free port of a range. With `advice`, the host must be a loopback address. */
export async function listen(
  server: net.Server,
  host: string,
  [first, last]: [number, number],
  advice: string | undefined,
  backlog?: number,
): Promise<net.Server> {
  try {
    const { address } = await lookup(host);
    if (advice && !isLoopback(address)) {
      throw new HamokError('Unencrypted', `other machines could reach ${address}; ${advice}`);
    }
    for (let port = first; ; port++) {
      try {
        await once(server.listen({ host: address, port, backlog, exclusive: true }), 'listening');
        return server;
      } catch (error) {
        if (port >= last) throw error;
      }
    }
  } catch (error) {
    if (error instanceof HamokError) throw error;
    throw new HamokError('Listen', `cannot listen at ${host}: ${(error as Error).message}`);
  }
}

export function isLoopback(ip: string): boolean {
  return /^(127\.|::1$)/.test(ip);
}

export function join(ip: string, port: number): string {
  return `${net.isIPv6(ip) ? `[${ip}]` : ip}:${port}`;
}

/** Returns the host and the port of an address. An IPv6 address is in brackets. */
export function split(address: string): { host: string; port: number } {
  const [, ip, name, digits] = /^(?:\[([^\]]+)\]|([^:/, ]+)):(\d+)$/.exec(address) ?? [];
  const [host, port] = [ip ?? name, Number(digits)];
  if (host && port > 0 && port < 65536 && Buffer.byteLength(address) <= MAX_ADDRESS_BYTES) {
    return { host, port };
  }
  const advice = 'write a host and a port, such as server1:7401';
  // The URL of a store or a key may have been passed in its place.
  const shown = /[@=?#]|-----BEGIN/.test(address)
    ? 'a text that may contain a password'
    : `"${address}"`;
  throw new HamokError('InvalidConfig', `${shown} is not an address; ${advice}`);
}
