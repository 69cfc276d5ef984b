import { HamokError } from '../error.js';
import { HamokClient, type HamokClientConfig } from './client.js';
import { isRefusal } from './machine/refusals.js';

/**
 * Returns a client once it is connected. After a refusal, it tries each other URL once, and then fails. It also fails
 * after 30 seconds. A page that should keep trying uses `new HamokClient` instead.
 */
export function connect(config: HamokClientConfig): Promise<HamokClient> {
  return new Promise((resolve, reject) => {
    const client = new HamokClient(config);
    client.start();

    let lastReason = new HamokError('TimedOut', 'no server has responded');
    let refusal: HamokError | undefined;
    let attemptsLeft = [...config.urls].length;

    const timer = setTimeout(fail, CONNECT_TIME);
    client.on('disconnected', onDisconnected);
    client.once('connected', succeed);

    function onDisconnected(reason: HamokError): void {
      lastReason = reason;
      if (isRefusal(reason.code)) refusal = reason;
      if (!refusal) return;

      attemptsLeft -= 1;
      if (attemptsLeft <= 0) fail();
    }

    function succeed(): void {
      stopWaiting();
      resolve(client);
    }

    function fail(): void {
      stopWaiting();
      reject(refusal ?? lastReason);
      void client.close();
    }

    function stopWaiting(): void {
      clearTimeout(timer);
      client.off('disconnected', onDisconnected);
    }
  });
}

const CONNECT_TIME = 30_000;
