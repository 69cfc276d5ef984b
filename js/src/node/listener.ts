// Where the connections of clients come from: `own-port.ts` or `shared-port.ts`.

import type { Socket } from 'node:net';

export interface ClientListener {
  listen(): void | Promise<void>;
  /** Sets whether it keeps the process alive, unless the application decides that. */
  keepProcessAlive?(isKept: boolean): void;
  /** Accepts no further connections. */
  close(): void;
}

/** A new connection of a client. */
export interface Accepted {
  /** Its next bytes are the HTTP request. */
  readonly stream: Socket;
  /** Why the handshake must fail, for the log. */
  readonly refusal?: string | undefined;
  /** Calls `clients.authorize`, which may return anything. */
  readonly authorize: (token: string) => unknown;
}
