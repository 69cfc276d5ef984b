// The client of a provider. Rendering only creates it, since React may discard a render, or run it on a server.

import * as React from 'react';
import { type ReactNode, useEffect, useInsertionEffect, useMemo } from 'react';
import { HamokClient, type HamokClientConfig, HamokError } from '../client/index.js';

/**
 * The options of the client. Calls that precede the first connection run as the user of that connection.
 *
 * | event | effect |
 * |---|---|
 * | a server renders the page | The client opens no socket, starts no timer, and reads neither the date nor a random number. The hooks return `loading` and `connecting`, also during hydration. |
 * | React mounts the provider | The client connects. |
 * | StrictMode repeats the effects, or `Suspense` hides the provider | The client and its connection remain. |
 * | an `Activity` is hidden | The client remains. The hooks inside end their follows and their presence. |
 * | `token` is another string, and `user` is the same | The client reconnects with it. Another function is used for the next token. |
 * | the provider unmounts | The client closes. Pending calls get five seconds on the open connection, and then fail with `Closed`. |
 * | `user` changes; without `user`, `token` changes | The client closes in the same way, and a new one connects. The children are mounted anew, so no data or state passes to the next user. |
 * | an option other than those and `WebSocket` changes; a hot reload replaces the context | The client closes in the same way, and a new one connects. |
 * | the browser is online again, or restores the page | The client reconnects at once. |
 */
export type HamokProviderProps = Omit<HamokClientConfig, 'autoStart'> &
  ProviderUser & { children?: ReactNode };

/**
 * `user` is any name of who is signed in, such as `''` for a guest. The server does not get it.
 *
 * A function for tokens needs it, since the provider cannot see that the function returns the token of another user.
 */
type ProviderUser = { user: string | number } | { user?: undefined; token: string };

/** The connection of a provider. The client keeps trying in each status. */
export interface ConnectionState {
  /** It is `refused` once the servers have only refused the client for 10 seconds. */
  readonly status: 'connecting' | 'connected' | 'disconnected' | 'refused';
  /** Why the client is `disconnected` or `refused`. */
  readonly error?: HamokError;
}

/** @internal */
export const CONNECTING: ConnectionState = { status: 'connecting' };

/** React has it from version 19.2 on. */
const HAS_ACTIVITY = 'Activity' in React;

/** @internal Returns a text that changes with the user. */
export function loginOf(user: unknown, token: HamokClientConfig['token']): string {
  if (typeof user === 'string' || typeof user === 'number') return `user ${user}`;
  if ((user ?? undefined) === undefined && typeof requireToken(token) === 'string')
    return `token ${token as string}`;
  throw new HamokError(
    'InvalidArgument',
    'HamokProvider needs `user` beside a function for tokens; pass the name or id of the user who is signed in',
  );
}

/** @internal */
export function useProvided<Collections>(
  login: string,
  config: HamokClientConfig,
  collectionsOf: (client: HamokClient) => Collections,
): Provided<Collections> {
  const { token, allowUnencrypted, requestTimeoutInMs } = config;
  const urls = JSON.stringify(config.urls);
  const provided = useMemo(
    () => new Provided(config, collectionsOf),
    // eslint-disable-next-line react-hooks/exhaustive-deps -- An inline array or function must not replace the client.
    [login, urls, allowUnencrypted, requestTimeoutInMs, collectionsOf],
  );

  // A hidden `Activity` ends the other effects, but not this kind. A React without `Activity` must not use it: if
  // `Suspense` has hidden a component, that React unmounts it without ending its insertion effects.
  useInsertionEffect(() => (HAS_ACTIVITY ? provided.retain() : undefined), [provided]);
  // This one ends together with the effects of the children, which may still make calls.
  useEffect(() => provided.retain(), [provided]);

  useInsertionEffect(() => provided.setToken(token), [provided, token]);
  useEffect(() => start(provided.client), [provided]);
  return provided;
}

/** @internal */
export class Provided<Collections> {
  readonly client: HamokClient;
  readonly collections: Collections;
  connection = CONNECTING;
  readonly #listeners = new Set<() => void>();
  #token: HamokClientConfig['token'];
  #retainers = 0;

  constructor(config: HamokClientConfig, collectionsOf: (client: HamokClient) => Collections) {
    this.#token = requireToken(config.token);
    this.client = new HamokClient({ ...config, token: () => this.#nextToken(), autoStart: false });
    this.collections = collectionsOf(this.client);

    this.client.on('connected', () => this.#setConnection({ status: 'connected' }));
    this.client.on('refused', (error) => this.#setConnection({ status: 'refused', error }));
    this.client.on('disconnected', (error) => {
      if (this.connection.status !== 'refused')
        this.#setConnection({ status: 'disconnected', error });
    });
  }

  /** Calls the listener after each change of `connection`. */
  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Keeps the client open until the returned function is called. StrictMode retains it again before the microtask. */
  retain(): () => void {
    this.#retainers += 1;

    return () => {
      this.#retainers -= 1;
      queueMicrotask(() => {
        if (this.#retainers === 0) void this.client.close();
      });
    };
  }

  /** Another string may have other rights. An inline function differs in each render. */
  setToken(token: HamokClientConfig['token']): void {
    const isOtherString = typeof token === 'string' && token !== this.#token;
    this.#token = requireToken(token);
    if (isOtherString) this.client.reconnect();
  }

  async #nextToken(): Promise<string> {
    const source = this.#token;
    if (typeof source === 'string') return source;

    // After an unmount, the function may return the token of the next user. Waiting calls must not run with that.
    const token = await source();
    if (this.client.closed) throw new HamokError('Closed', 'the provider is unmounted');
    return token;
  }

  #setConnection(connection: ConnectionState): void {
    this.connection = connection;
    for (const listener of this.#listeners) listener();
  }
}

/** Also reconnects at once when the network or the page returns. Returns a function that ends that. */
function start(client: HamokClient): () => void {
  if (!client.closed) client.start();

  const onOnline = (): void => client.reconnect();
  const onPageShow = (event: PageTransitionEvent): void => {
    if (event.persisted) client.reconnect();
  };
  globalThis.addEventListener?.('online', onOnline);
  globalThis.addEventListener?.('pageshow', onPageShow);

  return () => {
    globalThis.removeEventListener?.('online', onOnline);
    globalThis.removeEventListener?.('pageshow', onPageShow);
  };
}

function requireToken(token: HamokClientConfig['token']): HamokClientConfig['token'] {
  if (typeof token === 'string' || typeof token === 'function') return token;
  throw new HamokError(
    'InvalidArgument',
    'the token of HamokProvider must be a string or a function',
  );
}
