import { Server } from 'node:net';
import type { Value } from '../engine/values.js';
import { type HamokConfig, HamokError } from '../index.js';
import { isOrigin } from './origins.js';
import type { Rights } from './rights.js';

/** The settings of a server. Set either `dataDir` or `inMemory`. `Port` is the type of `clients`. */
export interface ServerConfig<Port = ClientPortConfig> extends Omit<
  HamokConfig,
  'peerId' | 'metadata' | 'storage' | 'found'
> {
  /** The host and port at which the other servers reach this one, and only this one. */
  address: string;
  /**
   * The addresses of the servers that found the group. Use the same list on all servers.
   *
   * The group starts when all of them run. Later, a server needs one running seed to join. Without
   * other seeds than itself, a server founds a group whenever it starts without data.
   *
   * Do not list a server with `onlyFollower` as a seed of a new group: it never founds one.
   */
  seeds?: readonly string[] | undefined;
  /** How many servers can run at a time. A new group needs it if a seed leads to several. */
  maxServers?: number | undefined;
  /**
   * The folder for the data of this server. It is created if it does not exist.
   *
   * New folders and files are private, and existing ones keep their permissions. After `leave()`, `close()`
   * renames the log to `log.left`, so the next start joins as a new member.
   *
   * A lock keeps out other servers in Node.js and in Rust, until the process ends. On Linux, that needs the
   * program `flock`, from util-linux or BusyBox. Without it, the start fails with `NoLock`. The lock of macOS and the BSDs is not tested.
   * Windows does not support this option.
   */
  dataDir?: string | undefined;
  /** Keeps the data only in memory. If a majority of the servers stops, the group is lost. */
  inMemory?: boolean | undefined;
  /**
   * With `rejoin`, a server whose log is damaged renames it to `log.damaged`, and joins again without
   * it. By default, and without other seeds than itself, `startServer` throws `Damaged`.
   */
  onDamage?: 'fail' | 'rejoin' | undefined;
  /**
   * The `status.groupId` of a group that has lost its majority for good. If the folder belongs to that
   * group, the server founds a new one with its data. Set it on one server. Changes can be lost.
   */
  recover?: string | undefined;
  /** The name of the cluster. Servers refuse connections from other clusters. Default `hamok`. */
  cluster?: string | undefined;
  /** The local address for connections, such as `0.0.0.0:7401`. Default `address`. */
  listen?: string | undefined;
  /** Encrypts and authenticates connections. Without it, a server only listens on loopback. */
  tls?: TlsConfig | undefined;
  /**
   * Listens on any address without TLS. Everyone who can connect can read and change all data.
   *
   * Without it or `tls`, a server only listens on loopback. On Linux, it then only talks to its own user and root.
   */
  allowUnencrypted?: boolean | undefined;
  /** Serves clients, such as those of `hamok/client`: on a separate port, or on that of an HTTP server. */
  clients?: Port | undefined;
  /**
   * Receives what the server waits for, and what is wrong. By default, it goes to the console.
   *
   * A problem is repeated at least once a minute. `status.problem` has the current one, except for problems of
   * certificates and of disk space. Those only come here, and to `hamok status` through a server in Rust.
   *
   * The code `Warning` is a single event, such as a disk that does not respond or a refused connection. It is not
   * in `status`. Warnings of denials and refused tokens name the user, the collection and the address. Ten of them
   * can come at once, and then one per second. What `authorize` throws is reported at most once per second.
   */
  onProblem?: ((problem: HamokError) => void) | undefined;
}

export type AnyPortConfig = ClientPortConfig | SharedPortConfig;
export type AnyServerConfig = ServerConfig<AnyPortConfig>;

/** A separate port for clients. It accepts every origin, and runs on the event loop of the node. */
export interface ClientPortConfig extends PortLimits {
  /** The local address for their WebSockets, such as `0.0.0.0:7501`. */
  listen: string;
  /** The host and port at which clients reach this server. The clients of the other servers then learn it. */
  advertise?: string | undefined;
  /**
   * Returns the rights for a token, or `undefined` to refuse it. A call that throws refuses it, too. One that takes
   * over five seconds counts as {@link Rights.unavailable}. It runs for each connection and each renewal, up to 64
   * times at once.
   *
   * It also runs again for each open connection, so a user whose token it refuses loses its rights within five minutes.
   * While it is unavailable, connected clients keep their rights for 15 minutes.
   *
   * If a renewal is refused or unavailable, the old rights hold until they expire. If it returns the same user and
   * rights, the connection stays open. Otherwise the client reconnects.
   */
  authorize(token: string): Rights | undefined | Promise<Rights | undefined>;
  /** The certificate and key for `wss:`. Without them, the port only listens on loopback by default. */
  tls?: PortTlsConfig | undefined;
  /**
   * Lets a port without `tls` listen on any address, behind a proxy that ends TLS. Everyone who can read the traffic
   * from the proxy gets the tokens.
   */
  allowUnencrypted?: boolean | undefined;
}

/** A path for clients on an HTTP server of the application. */
export interface SharedPortConfig extends PortLimits {
  /**
   * The application starts and closes it. Close the node first, since the HTTP server waits for its clients.
   *
   * It may begin to listen before or after `startServer`. It limits the size and the time of the headers, and gets
   * all other requests, including health checks. hamok wraps `server.emit`, so other listeners and your middleware
   * never get a WebSocket of its path.
   */
  server: HttpServerLike;
  /**
   * The path of the WebSockets. Other listeners of `upgrade` get all other paths. Default `/hamok`.
   *
   * It must match exactly, except for the query.
   */
  path?: string | undefined;
  /**
   * Further origins whose pages may connect, such as `https://app.example.com`. They can use the cookies of their
   * visitors. Pages from the host of the request may always connect, if they have HTTPS or are on loopback.
   *
   * There are no wildcards. On loopback, `http://` is accepted for `localhost`, its subdomains and loopback
   * addresses, on a server without TLS. A request without the header `Origin` comes from no browser, and is
   * accepted. Any other origin, including `null`, gets 403 before `authorize` runs, and causes a `Warning`.
   */
  origins?: readonly string[] | undefined;
  /** Like {@link ClientPortConfig.authorize}. Each later check gets the request that has opened the connection. */
  authorize(
    token: string,
    request: ClientRequest,
  ): Rights | undefined | Promise<Rights | undefined>;
  /**
   * Accepts connections without TLS beyond loopback, behind a proxy that ends TLS. Everyone who can read the traffic
   * from the proxy gets the tokens and cookies.
   */
  allowUnencrypted?: boolean | undefined;
  listen?: undefined;
  advertise?: undefined;
  tls?: undefined;
}

/** A server of `node:http` or `node:https`. This type does not need `@types/node`. */
export interface HttpServerLike {
  readonly listening: boolean;
  setTimeout(timeInMs: number): unknown;
}

/** The HTTP request with which a client has connected. */
export interface ClientRequest {
  /** The names are in lower case, such as `cookie`. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /**
   * The IP address of the client or its proxy. A Unix socket has none, nor has a connection that was reset.
   *
   * Behind a proxy, trust the header `x-forwarded-for` only as far as your own proxy has written it.
   */
  readonly address: string | undefined;
}

/** The limits of both kinds of port. */
export interface PortLimits {
  /** How long a silent client keeps what it owns. Default 15,000. */
  leaseTimeInMs?: number | undefined;
  /** The most connections. Default 20,000. */
  maxClients?: number | undefined;
  /** A client is disconnected when more bytes wait for it. Default 64 MiB. */
  maxWaitingBytes?: number | undefined;
  /** The same for all clients together. Default 256 MiB. */
  maxTotalWaitingBytes?: number | undefined;
}

/** The certificate of the port for clients, with its issuers, and its key. Any authority may have signed it. */
export type PortTlsConfig = Pick<TlsConfig, 'cert' | 'key'>;

/** Certificates in the PEM format. All servers need one that the same authority has signed. */
export interface TlsConfig {
  /**
   * The authorities, which may be intermediate ones. Everyone with one of their certificates can read
   * and change all data.
   */
  ca: string | Uint8Array;
  /** The certificate for the host in `address`, valid for servers and clients, and then its issuers. */
  cert: string | Uint8Array;
  /** The private key of the certificate, without a password. */
  key: string | Uint8Array;
}

/** @internal Returns the settings in the order of `engine/src/server/mod.rs`. */
export function settingsOf(config: AnyServerConfig): Value[] {
  const { address, listen = address, seeds = [], dataDir, onDamage = 'fail' } = config;
  const { maxServers, recover, cluster = 'hamok' } = config;
  const require = (holds: boolean, message: string) => {
    if (!holds) throw new HamokError('InvalidConfig', message);
  };
  require(Boolean(dataDir) !== Boolean(config.inMemory), 'set either `dataDir` or `inMemory`');
  require(onDamage === 'fail' || onDamage === 'rejoin', '`onDamage` must be "fail" or "rejoin"');
  const isCount = maxServers === undefined || (Number.isInteger(maxServers) && maxServers > 0);
  require(isCount, '`maxServers` must be a positive integer');
  const isId =
    recover === undefined || (typeof recover === 'string' && /^(0x[\da-f]+|\d+)$/.test(recover));
  require(isId, '`recover` must be a string with the `status.groupId` of the lost group');
  if (dataDir && !/linux|darwin|bsd/.test(process.platform)) {
    throw new HamokError('Unsupported', `cannot lock a data folder on ${process.platform}`);
  }
  return [
    ...[address, seeds, maxServers, cluster, dataDir || undefined, onDamage === 'rejoin'],
    recover && `${BigInt(recover)}`,
    ...[!config.onlyFollower, listen !== address, process.pid],
    crypto.getRandomValues(new Uint8Array(32)),
    config.clients && gatewayOf(config.clients, require),
    config.clients?.advertise,
  ];
}

const LIMITS = ['leaseTimeInMs', 'maxClients', 'maxWaitingBytes', 'maxTotalWaitingBytes'] as const;

type Require = (holds: boolean, message: string) => void;

/** @internal */
export function isShared(port: AnyPortConfig): port is SharedPortConfig {
  return (port as Partial<SharedPortConfig>).server !== undefined;
}

function gatewayOf(port: AnyPortConfig, require: Require): Value {
  if (isShared(port)) checkSharedPort(port, require);
  else checkOwnPort(port, require);

  require(typeof port.authorize === 'function', '`clients.authorize` must be a function');
  const isFlag = typeof (port.allowUnencrypted ?? false) === 'boolean';
  require(isFlag, '`clients.allowUnencrypted` must be true or false');
  return LIMITS.map((name) => {
    const value = port[name] ?? 1;
    require(Number.isInteger(value) && value > 0, `\`clients.${name}\` must be a positive integer`);
    return port[name] ?? undefined;
  });
}

function checkOwnPort(port: ClientPortConfig, require: Require): void {
  const hasAddress = typeof port.listen === 'string';
  require(hasAddress, '`clients.listen` must be a host and a port, unless `clients.server` is set');
  require(!port.tls || Boolean(port.tls.cert && port.tls.key), '`clients.tls` needs cert and key');

  // The program would rely on a check that this port does not make.
  const { origins } = port as { origins?: unknown };
  require(origins === undefined, '`clients.origins` needs `clients.server`');
}

function checkSharedPort(port: SharedPortConfig, require: Require): void {
  const { server, path = '/', origins = [] } = port;
  const isHttp = server instanceof Server && 'shouldUpgradeCallback' in server;
  const advice = 'with Express, pass the result of `app.listen()`';
  require(isHttp, `\`clients.server\` must be a server of node:http or node:https; ${advice}`);

  for (const name of ['listen', 'advertise', 'tls'] as const) {
    require(port[name] === undefined, `\`clients.${name}\` cannot be used with \`clients.server\``);
  }

  const isPath = typeof path === 'string' && /^\/[\w.~%@/-]*$/.test(path);
  require(isPath, '`clients.path` must be a path without a query or a pattern, such as "/hamok"');

  const areOrigins = Array.isArray(origins) && origins.every(isOrigin);
  const form = 'such as "https://example.com", without a final slash, a default port or a wildcard';
  require(areOrigins, `\`clients.origins\` must be an array of origins, ${form}`);
}
