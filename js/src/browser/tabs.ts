// A group of tabs cannot rely on a majority of them: a user closes all but one at once. So the tabs
// are learners, and the group has a single voter with its log in IndexedDB. The tab that has a Web
// Lock runs that voter. When the tab ends, the next one restarts the voter from the log.

import type { HamokConfig } from '../config.js';
import { HamokError } from '../error.js';
import { Hamok } from '../hamok.js';
import { openDatabase } from './database.js';
import { warn } from './protocol.js';

/** The settings of a tab. Use the same ones in all tabs. */
export interface TabsConfig extends Omit<
  HamokConfig,
  'peerId' | 'storage' | 'found' | 'onlyFollower'
> {
  /** Receives why this tab cannot store the data. By default, it goes to the console. */
  onProblem?: (problem: HamokError) => void;
}

const VOTER = '1';
const INTERVAL = 1000;

/**
 * Starts a node that shares its collections with the other tabs of this origin, without a server.
 *
 * Any number of tabs may close at any time. The data remains in the IndexedDB database
 * `hamok <name>`, even when the last tab is closed. At most 62 tabs can be members.
 *
 * @param name Tabs with the same name form a group.
 * @throws `HamokError` `Unsupported` without Web Locks, which need HTTPS or localhost.
 * @example
 * const hamok = joinTabs('shop');
 * await hamok.waitUntilReady();
 */
export function joinTabs(name: string, config: TabsConfig = {}): Hamok {
  if (!globalThis.navigator?.locks || !globalThis.indexedDB) {
    throw new HamokError('Unsupported', 'tabs need IndexedDB and Web Locks, on HTTPS or localhost');
  }
  const [group, tab] = [`hamok ${name}`, new Hamok({ ...config, onlyFollower: true })];
  const closed = new AbortController();
  tab.on('close', () => closed.abort());
  connect(tab, group);
  tab.start();
  // The voter removes a member as soon as this lock is free.
  void navigator.locks.request(lockOf(group, tab.localPeerId), async () => {
    if (tab.closed) return;
    tab.setContacts([VOTER], false);
    await aborted(closed.signal);
  });
  void takeTurns(group, config, closed.signal);
  return tab;
}

/** Gives each node its own channel, so that a message is only copied to its receiver. */
function connect(node: Hamok, group: string): void {
  const inbox = new BroadcastChannel(lockOf(group, node.localPeerId));
  const outboxes = new Map<string, BroadcastChannel>();
  const closeOutboxes = () => {
    outboxes.forEach((outbox) => outbox.close());
    outboxes.clear();
  };
  inbox.onmessage = ({ data }) => data instanceof Uint8Array && node.accept(data);
  node.on('message', (message, to) => {
    if (!outboxes.has(to)) outboxes.set(to, new BroadcastChannel(lockOf(group, to)));
    outboxes.get(to)?.postMessage(message.slice());
  });
  node.on('members-changed', closeOutboxes);
  node.on('close', () => {
    inbox.close();
    closeOutboxes();
  });
}

/** Runs the voter whenever this tab has the lock. Hidden tabs yield it: their timers are slow. */
async function takeTurns(group: string, config: TabsConfig, closed: AbortSignal): Promise<void> {
  const channel = new BroadcastChannel(JSON.stringify([group]));
  const isHidden = () => globalThis.document?.hidden === true;
  let [turn, runsVoter] = [new AbortController(), false];
  const timer = setInterval(() => isHidden() || runsVoter || channel.postMessage(0), INTERVAL);
  channel.onmessage = () => isHidden() && turn.abort();
  closed.addEventListener('abort', () => turn.abort());
  for (; !closed.aborted; [turn, runsVoter] = [new AbortController(), false]) {
    const { signal } = turn;
    try {
      await navigator.locks.request(lockOf(group, VOTER), { signal }, () => {
        runsVoter = true;
        return runVoter(group, config, signal);
      });
    } catch (error) {
      if (signal.aborted) continue;
      const text = `cannot use the database "${group}": ${String(error)}`;
      (config.onProblem ?? warn)(new HamokError('StorageFailed', text));
      await new Promise((resolve) => setTimeout(resolve, 5 * INTERVAL));
    }
  }
  clearInterval(timer);
  channel.close();
}

async function runVoter(group: string, config: TabsConfig, end: AbortSignal): Promise<void> {
  const storage = await openDatabase(group);
  let voter: Hamok | undefined;
  let timer: ReturnType<typeof setInterval> | undefined;
  try {
    const node = (voter = new Hamok({ ...config, peerId: VOTER, storage, found: true }));
    let reason: unknown;
    const failed = new Promise((_, reject) => {
      node.on('error', (error) => (reason = error)).on('close', () => reject(reason));
    });
    connect(node, group);
    node.start();
    timer = setInterval(() => removeEnded(node, group).catch(() => {}), INTERVAL);
    await Promise.race([aborted(end), failed]);
  } finally {
    clearInterval(timer);
    // The lock is held until the last write is complete.
    await (voter ?? storage).close();
  }
}

async function removeEnded(voter: Hamok, group: string): Promise<void> {
  // A tab has its lock before it joins, so the members are read first.
  const { members } = voter.status;
  const { held = [] } = await navigator.locks.query();
  for (const { peerId } of members) {
    const hasEnded = !held.some((lock) => lock.name === lockOf(group, peerId));
    if (hasEnded) await voter.removeRemotePeerId(peerId);
  }
}

/** Returns the name of the lock and of the channel of a node. */
function lockOf(group: string, id: string): string {
  return JSON.stringify([group, id]);
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) =>
    signal.aborted ? resolve(0) : signal.addEventListener('abort', resolve),
  );
}
