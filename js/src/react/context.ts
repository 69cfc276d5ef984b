import { type ReactElement, createContext, createElement } from 'react';
import { useContext, useEffect, useMemo, useState, useSyncExternalStore } from 'react';
import { HamokError } from '../client/index.js';
import type { Followable, HamokClient, HamokMap, MapRange } from '../client/index.js';
import type { Latest, SnapshotOf, Store, Watched } from '../client/index.js';
import { CONNECTING, loginOf, useProvided } from './provider.js';
import type { ConnectionState, HamokProviderProps, Provided } from './provider.js';

/** A provider, and the hooks for the components inside it. */
export interface HamokContext<Collections> {
  /** Has one client while it is mounted and has the same user. {@link HamokProviderProps} has the rules. */
  readonly HamokProvider: (props: HamokProviderProps) => ReactElement;
  /** Returns the collections. They are the same objects in each render. */
  readonly useCollections: () => Collections;
  /** Returns the client, for transactions and events. */
  readonly useClient: () => HamokClient;
  /** Returns the status of the connection. */
  readonly useConnection: () => ConnectionState;
  /** Returns whether a change of this page waits for its outcome. {@link HamokClient.unsaved} defines what counts. */
  readonly useUnsaved: () => boolean;
  /**
   * Follows a target with {@link HamokClient.watch}. A key, a prefix or a range needs no `useMemo`.
   *
   * For `undefined` or `null`, it follows nothing and returns the status `loading`.
   *
   * An unchanged item remains the same object. Do not modify `data`, since all components share its items.
   */
  readonly useWatch: <T extends Followable>(target: T | undefined | null) => Watched<SnapshotOf<T>>;
  /** Like {@link useWatch}, for the end of a prefix or a range. It uses {@link HamokClient.watchLatest}. */
  readonly useLatest: <K, V>(
    range: MapRange<K, V> | undefined | null,
    count: number,
  ) => Latest<K, V>;
  /**
   * Keeps an entry with {@link HamokClient.presence}. Returns the error of its encoding or of the last write.
   *
   * The entry moves when its key changes, and ends when the component unmounts. If the codecs cannot encode the key
   * or the value, the last valid entry remains.
   */
  readonly usePresence: <K, V>(map: HamokMap<K, V>, key: K, value: V) => HamokError | undefined;
}

/**
 * Returns a provider and its hooks. Call it at the top level of a module.
 *
 * `collectionsOf` runs for each client, while React renders. It must only create collections and add listeners.
 *
 * @example
 * export const { HamokProvider, useCollections, useWatch } = createHamokContext((client) => ({
 *   scores: client.createMap({ mapId: 'scores', keyCodec: cbor.string, valueCodec: cbor.u32 }),
 * }));
 */
export function createHamokContext<Collections>(
  collectionsOf: (client: HamokClient) => Collections,
): HamokContext<Collections> {
  if (typeof collectionsOf !== 'function') {
    throw new HamokError(
      'InvalidArgument',
      'createHamokContext needs a function that creates the collections',
    );
  }
  const Context = createContext<Provided<Collections> | undefined>(undefined);

  function HamokProvider({ children, user, ...config }: HamokProviderProps): ReactElement {
    const login = loginOf(user, config.token);
    const value = useProvided(login, config, collectionsOf);
    return createElement(Context.Provider, { key: login, value }, children);
  }

  function useNearest(): Provided<Collections> {
    const provided = useContext(Context);
    if (provided) return provided;
    throw new HamokError('InvalidArgument', 'this hook must be used inside its HamokProvider');
  }

  return {
    HamokProvider,
    useCollections: () => useNearest().collections,
    useClient: () => useNearest().client,
    useConnection: () => useConnection(useNearest()),
    useUnsaved: () => useUnsaved(useNearest().client),
    useWatch: (target) => useWatch(useNearest().client, target),
    useLatest: (range, count) => useLatest(useNearest().client, range, count),
    usePresence: (map, key, value) => usePresence(useNearest().client, map, key, value),
  };
}

// The snapshots for a server are constants, since React may hydrate a part of the page after its data has arrived.

function useConnection(provided: Provided<unknown>): ConnectionState {
  const getSnapshot = (): ConnectionState => provided.connection;
  return useSyncExternalStore(provided.subscribe, getSnapshot, () => CONNECTING);
}

function useUnsaved({ unsaved }: HamokClient): boolean {
  return useSyncExternalStore(unsaved.subscribe, unsaved.getSnapshot, () => false);
}

function useWatch<T extends Followable>(
  client: HamokClient,
  target: T | undefined | null,
): Watched<SnapshotOf<T>> {
  const stable = useStable(client, target ?? undefined);
  const store = useMemo(
    () => (stable === undefined ? constantStore(LOADING) : client.watch(stable)),
    [client, stable],
  );
  return useSyncExternalStore(store.subscribe, store.getSnapshot, () => LOADING);
}

function useLatest<K, V>(
  client: HamokClient,
  range: MapRange<K, V> | undefined | null,
  count: number,
): Latest<K, V> {
  const stable = useStable(client, range ?? undefined);
  const store = useMemo(
    () =>
      stable === undefined
        ? constantStore<Latest<K, V>>(LOADING_LATEST)
        : client.watchLatest(stable, count),
    [client, stable, count],
  );
  return useSyncExternalStore(store.subscribe, store.getSnapshot, () => LOADING_LATEST);
}

function constantStore<T>(snapshot: T): Store<T> {
  return { subscribe: () => () => {}, getSnapshot: () => snapshot };
}

/** Returns the same object while the target selects the same data of the same client. */
function useStable<T>(client: HamokClient, target: T): T {
  const identity = (target as { identity?: string } | undefined)?.identity ?? target;
  // eslint-disable-next-line react-hooks/exhaustive-deps -- Targets with the same identity are interchangeable.
  return useMemo(() => target, [client, identity]);
}

function usePresence<K, V>(
  client: HamokClient,
  map: HamokMap<K, V>,
  key: K,
  value: V,
): HamokError | undefined {
  const presence = useMemo(() => client.presence(map), [client, map]);
  const [invalid, setInvalid] = useState<HamokError>();

  useEffect(() => presence.leave, [presence]);

  useEffect(() => {
    let error: HamokError | undefined;
    try {
      if (!map.closed) presence.set(key, value);
    } catch (thrown) {
      error = thrown as HamokError;
    }
    // An inline key runs this effect after each render, so storing each error would never end.
    // eslint-disable-next-line react-hooks/set-state-in-effect -- only this effect learns of the error
    if (error?.code !== invalid?.code) setInvalid(error);
  }, [presence, map, key, value, invalid]);

  const failure = useSyncExternalStore(presence.subscribe, presence.getSnapshot, () => undefined);
  return invalid ?? failure;
}

const LOADING: Watched<never> = { status: 'loading' };
const LOADING_LATEST: Latest<never, never> = {
  status: 'loading',
  hasOlder: false,
  isLoadingOlder: false,
  olderError: undefined,
  loadOlder: () => {},
};
