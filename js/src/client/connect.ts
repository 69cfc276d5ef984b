import { HamokError } from '../error.js';
import { HamokClient, type HamokClientConfig } from './client.js';

/**
 * Returns a client once it is connected. It fails if a server refuses the token, and after 30 seconds. A page that
 * should keep trying uses `new HamokClient` instead.
 */
export function connect(config: HamokClientConfig): Promise<HamokClient> {
  return new Promise((resolve, reject) => {
    const client = new HamokClient(config);
    let lastReason = new HamokError('TimedOut', 'no server has responded');

    const timer = setTimeout(fail, CONNECT_TIME);
    client.on('disconnected', onDisconnected);
    client.once('connected', succeed);

    function onDisconnected(reason: HamokError): void {
      lastReason = reason;
      if (reason.code === 'Unauthorized' || reason.code === 'Incompatible') fail();
    }

    function succeed(): void {
      stopWaiting();
      resolve(client);
    }

    function fail(): void {
      stopWaiting();
      reject(lastReason);
      void client.close();
    }

    function stopWaiting(): void {
      clearTimeout(timer);
      client.off('disconnected', onDisconnected);
    }
  });
}

const CONNECT_TIME = 30_000;
