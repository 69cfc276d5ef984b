// Opens one WebSocket at a time, and converts its events to inputs of the state machine.

import { nothing } from '../collections/collection.js';
import { messageOf, reasonOf } from '../error.js';
import { assert } from './assert.js';
import type { ClientInput } from './machine/io.js';
import { type Servers, shownUrl } from './protocol/urls.js';
import type { ClientSocket } from './socket.js';
import { type TokenSource, Tokens } from './tokens.js';

export interface Endpoints extends Servers {
  readonly token: TokenSource;
  readonly Socket: new (url: string) => ClientSocket;
}

export class Transport {
  readonly tokens: Tokens;
  readonly #endpoints: Endpoints;
  readonly #onInput: (input: ClientInput) => void;
  #socket: ClientSocket | undefined;

  constructor(endpoints: Endpoints, onInput: (input: ClientInput) => void) {
    this.tokens = new Tokens(endpoints.token);
    this.#endpoints = endpoints;
    this.#onInput = onInput;
  }

  connect(url: string): void {
    const { Socket } = this.#endpoints;
    assert(this.#socket === undefined, 'the former socket is closed');

    try {
      this.#socket = new Socket(url);
    } catch (error) {
      const reason = reasonOf(messageOf(error).replaceAll(url, shownUrl(url)));
      this.#onInput({ type: 'Closed', reason });
      return;
    }
    this.#listen(this.#socket, shownUrl(url));
  }

  /** Gets a further token for the open connection. If that fails, the old rights hold until they expire. */
  renewToken(): void {
    const socket = this.#socket;
    void this.tokens.provide({
      isWaiting: () => socket === this.#socket,
      present: (token) => this.#onInput({ type: 'Token', token }),
      fail: nothing,
    });
  }

  send(frame: Uint8Array): void {
    this.#socket?.send(frame);
  }

  close(): void {
    // The socket may emit events while it closes. Those belong to a former connection.
    const socket = this.#socket;
    this.#socket = undefined;
    socket?.close();
  }

  #listen(socket: ClientSocket, url: string): void {
    const isCurrent = (): boolean => socket === this.#socket;
    const pass = (input: ClientInput): void => {
      if (isCurrent()) this.#onInput(input);
    };
    const fail = (reason: string): void => pass({ type: 'Closed', reason });

    socket.binaryType = 'arraybuffer';
    socket.addEventListener('error', () => fail(`the connection to ${url} has failed`));
    socket.addEventListener('close', () => fail(`${url} has closed the connection`));
    socket.addEventListener('message', (event) => {
      pass({ type: 'Received', frame: frameOf(event) });
    });
    socket.addEventListener('open', () => {
      void this.tokens.provide({
        isWaiting: isCurrent,
        present: (token) => pass({ type: 'Opened', token }),
        fail: (error) => fail(`the token function has failed: ${reasonOf(error)}`),
      });
    });
  }
}

function frameOf(event: object): Uint8Array {
  const { data } = event as { data: ArrayBuffer | string };
  return typeof data === 'string' ? MALFORMED_FRAME : new Uint8Array(data);
}

/** Stands for a text message, which the protocol does not have. */
const MALFORMED_FRAME = Uint8Array.of(0);
