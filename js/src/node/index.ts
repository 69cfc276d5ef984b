/**
 * Servers in Node.js: connections over TCP and TLS, data folders, and the relay for pages.
 *
 * @module
 */

export type { WebSocketLike } from '../browser/protocol.js';
export type { ServerConfig, TlsConfig } from './config.js';
export { createRelay, type Relay, type RelayConfig } from './relay.js';
export { startServer } from './server.js';
