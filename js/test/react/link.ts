// The network of one user: a TCP proxy on loopback that can be slow or silent.

import { once } from 'node:events';
import { type AddressInfo, type Socket, connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { World } from '../servers/support.js';

type Direction = 'Requests' | 'Replies';

export class Link {
  /** In each direction. */
  delayInMs = 0;
  bitsPerSecond = Infinity;
  readonly #dropped = new Set<Direction>();
  readonly #sockets = new Set<Socket>();

  /** Forwards connections to this port. Returns the URL for the user. */
  async listen(world: World, port: number): Promise<string> {
    const server = createServer((near) => {
      const far = connect(port, '127.0.0.1');
      this.#forward(near, far, 'Requests');
      this.#forward(far, near, 'Replies');
    });
    world.defer(() => {
      server.close();
      this.#endConnections();
    });

    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  }

  /** Drops all data, without an error for either side. */
  goOffline(): void {
    this.#dropped.add('Requests').add('Replies');
  }

  dropReplies(): void {
    this.#dropped.add('Replies');
  }

  goOnline(): void {
    this.#endConnections();
    this.#dropped.clear();
  }

  #forward(from: Socket, to: Socket, direction: Direction): void {
    let busyUntil = 0;
    let queue = Promise.resolve();
    const deliver = (bytes: number, action: () => void): void => {
      if (this.#dropped.has(direction)) return;

      busyUntil = Math.max(busyUntil, performance.now()) + (8000 * bytes) / this.bitsPerSecond;
      const arrival = sleep(Math.max(busyUntil + this.delayInMs - performance.now(), 0));
      queue = queue.then(() => arrival).then(action);
    };

    this.#sockets.add(from);
    from.setNoDelay().on('error', () => {});
    from.on('data', (data) => deliver(data.length, () => to.write(data)));
    from.on('close', () => deliver(0, () => to.end()));
  }

  #endConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }
}
