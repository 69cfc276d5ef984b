// The voter of a group of tabs.
//
// A tab may take over from a voter that is only frozen, and that continues at any later moment. That
// voter is its own quorum, so it confirms locks and reads without a write. Two rules make this safe:
//
// 1. A successor raises the number in the database, in the transaction that reads the log. Each write
//    checks the number in its own transaction. So every acknowledged write is in the successor's log,
//    and the former voter commits nothing further.
// 2. A voter handles a message only after a check of the number that *began after the message had
//    arrived*. The browser runs transactions in order. So if the check succeeds, the message had
//    arrived before any successor read the log.
//
// So the former voter acts like one that crashed at the takeover, and whose last messages are late:
//
// - It only answers reads that were requested before the takeover, when its state was the latest.
// - It only confirms replies that were sent before the takeover. A holder counts from its reply, and
//   the successor waits a lock timeout from its own election (the case u > t in `src/raft/locks.rs`).
//
// No step depends on a clock, so a tab may freeze between any two, and a successor need not wait.

import type { HamokConfig } from '../config.js';
import { Hamok } from '../hamok.js';
import { aborted, connect, nameOf, VOTER } from './channels.js';
import { Database } from './database.js';

const REMOVAL_INTERVAL = 1000;
/** Beyond this, messages are dropped while the database does not respond. Tabs repeat what is still needed. */
const MAX_WAITING_BYTES = 32 << 20;

/** Runs the voter until `end`, or until another tab takes over. */
export async function runVoter(
  group: string,
  config: HamokConfig,
  end: AbortSignal,
): Promise<void> {
  const storage = await Database.takeOver(group);
  if (!storage) return;
  let voter: Hamok | undefined;
  let timer: ReturnType<typeof setInterval> | undefined;
  try {
    if (await isOnlyTab(group)) await storage.forgetPredecessors();
    if (end.aborted) return;
    // The database stays open after the node has closed, to tell a failure from a takeover.
    const [load, write] = [storage.load.bind(storage), storage.write.bind(storage)];
    const own = { peerId: VOTER, storage: { load, write }, found: true, onlyFollower: false };
    const node = (voter = new Hamok({ ...config, ...own }));
    await new Promise((resolve, reject) => {
      let reason: unknown;
      node.on('error', (error) => (reason = error));
      node.on('close', () => reject(reason));
      connect(node, group, afterCheck(node, storage, reject));
      void aborted(end).then(resolve);
      node.start();
      timer = setInterval(() => removeEnded(node, group).catch(() => {}), REMOVAL_INTERVAL);
    });
  } catch (error) {
    await storage.rethrowUnlessReplaced(error);
  } finally {
    clearInterval(timer);
    voter?.stop();
    // This waits for the last write.
    await voter?.close();
    storage.close();
  }
}

/** Returns the receiver of messages for rule 2. Those that arrive during a check share the next one. */
function afterCheck(voter: Hamok, database: Database, fail: (error: unknown) => void) {
  const waiting: Uint8Array[] = [];
  let waitingBytes = 0;
  const drain = async () => {
    while (waiting.length > 0) {
      const count = waiting.length;
      if (!(await database.isCurrent())) throw new Error('another tab has taken over');
      for (const message of waiting.splice(0, count)) {
        waitingBytes -= message.length;
        voter.accept(message);
      }
    }
  };
  return (message: Uint8Array): void => {
    if (waitingBytes > MAX_WAITING_BYTES) return;
    waitingBytes += message.length;
    if (waiting.push(message) === 1) drain().catch(fail);
  };
}

/** Each tab has a share of the lock of the voter until its own voter has ended. */
async function isOnlyTab(group: string): Promise<boolean> {
  const { held = [] } = await navigator.locks.query();
  return held.filter((lock) => lock.name === nameOf(group, VOTER)).length === 1;
}

async function removeEnded(voter: Hamok, group: string): Promise<void> {
  // A tab has its lock before it joins, so the members are read first.
  const { members } = voter.status;
  const { held = [] } = await navigator.locks.query();
  for (const { peerId } of members) {
    const hasEnded = !held.some((lock) => lock.name === nameOf(group, peerId));
    if (hasEnded) await voter.removeRemotePeerId(peerId);
  }
}
