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
 * Acknowledged changes remain until the browser deletes the data of the site. To start anew, call
 * `indexedDB.deleteDatabase('hamok <name>')` while no tab is a member. If the data is deleted while tabs are open,
 * reload them.
 *
 * All tabs are learners. The voter is one more member of the group.
 * One tab runs the only voter, a visible one if possible. Every tab may be selected, until it calls `close()`. The
 * voter removes tabs that have ended.
 *
 * - If the tab with the voter is frozen, shows a dialog or is busy, a visible tab takes over after about 2
 *   seconds, and a hidden one after about 5. No acknowledged write is lost, and the former voter confirms no
 *   further lock or read. A tab that has no voter for 12 seconds reports `Waiting`.
 * - A frozen tab loses its locks after `lockTimeoutInMs`. Its guards are invalid when it continues.
 * - If all tabs are hidden and timers run once per second, time is right and locks hold, provided that
 *   `lockTimeoutInMs` is at least its default. Tabs then often emit `leader-changed`.
 * - If timers run less often, or all tabs are frozen, time runs slowly: each late step adds at most a quarter of
 *   `lockTimeoutInMs`. Entries expire late, and guards are lost.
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
