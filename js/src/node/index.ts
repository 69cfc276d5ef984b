/**
 * Servers in Node.js: connections over TCP and TLS, data folders, clients, and the relay for pages.
 *
 * @module
 */

export type { WebSocketLike } from '../browser/protocol.js';
export type { ClientStatus } from './clients.js';
export type {
  ClientPortConfig,
  ClientRequest,
  HttpServerLike,
  PortTlsConfig,
  ServerConfig,
  SharedPortConfig,
  TlsConfig,
} from './config.js';
export { createRelay, type Relay, type RelayConfig } from './relay.js';
export { type Ending, type Quota, Rights, type UserLimits } from './rights.js';
export { type HamokServer, startServer } from './server.js';
