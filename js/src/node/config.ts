import type { HamokConfig, HamokError } from '../index.js';

/** The settings of a server. Set either `dataDir` or `inMemory`. */
export interface ServerConfig extends Omit<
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
   */
  seeds?: readonly string[] | undefined;
  /** The folder for the data of this server. It is created if it does not exist. */
  dataDir?: string | undefined;
  /** Keeps the data only in memory. If a majority of the servers stops, the group is lost. */
  inMemory?: boolean | undefined;
  /** The name of the cluster. Servers refuse connections from other clusters. Default `hamok`. */
  cluster?: string | undefined;
  /** The local address for connections, such as `0.0.0.0:7401`. Default `address`. */
  listen?: string | undefined;
  /** Encrypts and authenticates connections. Without it, a server only listens on loopback. */
  tls?: TlsConfig | undefined;
  /** Listens on any address without TLS. Everyone who can connect can read and change all data. */
  allowUnencrypted?: boolean | undefined;
  /** Receives what the server waits for, and what is wrong. By default, it goes to the console. */
  onProblem?: ((problem: HamokError) => void) | undefined;
}

/** Certificates in the PEM format. All servers need one that the same authority has signed. */
export interface TlsConfig {
  /** The authority. Everyone with one of its certificates can read and change all data. */
  ca: string | Uint8Array;
  /** The certificate for the host in `address`, valid for servers and clients. */
  cert: string | Uint8Array;
  /** The private key of the certificate. */
  key: string | Uint8Array;
}
