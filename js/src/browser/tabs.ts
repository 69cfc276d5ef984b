// A group of tabs cannot rely on a majority of them: a user closes all but one at once. So the tabs
// are learners, and the group has a single voter with its log in IndexedDB. One tab runs that voter.
// When the tab ends or freezes, another one restarts the voter from the log.

import type { HamokConfig } from '../config.js';
import { HamokError } from '../error.js';
import { Hamok } from '../hamok.js';
import { aborted, connect, nameOf, VOTER } from './channels.js';
import { check, checkConfig, warn } from './protocol.js';
import { Turns } from './turns.js';
import { runVoter } from './voter.js';

/** The settings of a tab. Use the same ones in all tabs. */
export interface TabsConfig extends Omit<
  HamokConfig,
  'peerId' | 'storage' | 'found' | 'onlyFollower'
> {
  /** Receives why this tab cannot store the data or has no voter. By default, it goes to the console. */
  onProblem?: (problem: HamokError) => void;
}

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
  check(typeof name === 'string', 'joinTabs: name', 'a string');
  checkConfig('joinTabs', config);
  if (!globalThis.navigator?.locks || !globalThis.indexedDB) {
    throw new HamokError('Unsupported', 'tabs need IndexedDB and Web Locks, on HTTPS or localhost');
  }
  const [group, tab] = [`hamok ${name}`, new Hamok({ ...config, onlyFollower: true })];
  const closed = new AbortController();
  tab.onInternal('close', () => closed.abort());
  connect(tab, group, (message) => tab.accept(message));
  tab.start();
  // The voter removes a member as soon as this lock is free.
  void navigator.locks.request(nameOf(group, tab.localPeerId), async () => {
    if (tab.closed) return;
    tab.setContacts([VOTER], false);
    await aborted(closed.signal);
  });
  const host = (end: AbortSignal) => runVoter(group, config, end);
  void new Turns(group, tab, closed.signal, host, config.onProblem ?? warn).run();
  return tab;
}
