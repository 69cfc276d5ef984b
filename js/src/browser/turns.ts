// Selects the tab that runs the voter. `voter.ts` explains why a wrong selection is safe.
//
// The *host* is the tab that has the Web Lock `host`. It sends a beat in each round, and at once if a
// tab asks for one. A tab takes the lock away if the beats end, or if it is visible and the host is not.
//
// A tab only becomes the host while it has a *share* of the lock of the voter's id, and no tab ever takes
// that lock away. So the shares show in which tabs a former voter may still run.

import { nextTurn } from '../engine/time.js';
import { HamokError } from '../error.js';
import type { Hamok } from '../hamok.js';
import { nameOf, VOTER } from './channels.js';

/** A beat has the visibility of the host. */
type Message = 'visible' | 'hidden' | 'ask';

const ROUND = 400;
/** The rounds without a beat before a takeover. With few, the other tabs keep their locks. */
const PATIENCE = 3;
const MAX_PATIENCE = 64 * PATIENCE;
/** The rounds without a leader before a report. */
const ROUNDS_TO_REPORT = 30;
const PAUSE_AFTER_FAILURE = 5000;

export class Turns {
  readonly #hosts: BroadcastChannel;
  #share = new AbortController();
  #turn = new AbortController();
  #isHost = false;
  #isHostHidden = false;
  /** Whether a problem was reported since the tab last had a leader. */
  #hasReported = false;
  #patience = PATIENCE;
  // Rounds are counted instead of time, so that a tab that was frozen itself blames no other.
  #roundsWithoutBeat = 0;
  #roundsWithoutLeader = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly group: string,
    private readonly tab: Hamok,
    private readonly closed: AbortSignal,
    private readonly runVoter: (end: AbortSignal) => Promise<void>,
    private readonly report: (problem: HamokError) => void,
  ) {
    this.#hosts = new BroadcastChannel(nameOf(group, 'host'));
    this.#hosts.onmessage = ({ data }) => this.#onMessage(data as Message);
    tab.onInternal('leader-changed', (leader) => leader && this.#onLeader());
  }

  /** Takes part until the tab is closed. */
  async run(): Promise<void> {
    const withdraw = () => [this.#share, this.#turn].forEach((it) => it.abort());
    this.closed.addEventListener('abort', withdraw);
    // Not every browser emits this. It saves the others their wait.
    globalThis.document?.addEventListener?.('freeze', withdraw);
    this.#planRound();
    while (!this.closed.aborted) {
      const { signal } = (this.#share = new AbortController());
      let pause = ROUND;
      try {
        const options = { mode: 'shared', signal } as const;
        await navigator.locks.request(nameOf(this.group, VOTER), options, async () => {
          this.#roundsWithoutBeat = 0;
          while (!signal.aborted) await this.#takeTurn();
        });
      } catch (error) {
        if (!signal.aborted) {
          pause = PAUSE_AFTER_FAILURE;
          this.#report('StorageFailed', `cannot use the database "${this.group}": ${error}`);
        }
      }
      // No timer runs in a frozen tab, so that stays out of the queue.
      if (!this.closed.aborted) await sleep(pause, this.closed);
    }
    globalThis.document?.removeEventListener?.('freeze', withdraw);
    clearTimeout(this.#timer);
    this.#hosts.close();
  }

  /** Waits for the lock `host` or takes it away, and runs the voter. Returns when that has ended. */
  async #takeTurn(): Promise<void> {
    const turn = (this.#turn = new AbortController());
    const options = this.#shouldTakeOver() ? { steal: true } : { signal: turn.signal };
    let hosting: Promise<void> | undefined;
    const host = () => (hosting = turn.signal.aborted ? undefined : this.#host(turn.signal));
    // It rejects at once if another tab takes the lock away.
    await navigator.locks.request(nameOf(this.group, 'host'), options, host).catch((error) => {
      if (!hosting && (error as Error).name !== 'AbortError') throw error;
    });
    turn.abort();
    await hosting;
  }

  async #host(end: AbortSignal): Promise<void> {
    [this.#isHost, this.#isHostHidden] = [true, false];
    // A large log blocks its tab for a while. Tabs must not take over from each other for ever.
    this.#patience = Math.min(2 * this.#patience, MAX_PATIENCE);
    this.#beat();
    try {
      await this.runVoter(end);
    } finally {
      [this.#isHost, this.#roundsWithoutBeat] = [false, 0];
    }
  }

  #onMessage(message: Message): void {
    if (message === 'ask') return this.#beat();
    [this.#isHostHidden, this.#roundsWithoutBeat] = [message === 'hidden', 0];
  }

  #beat(): void {
    if (this.#isHost)
      this.#hosts.postMessage((isHidden() ? 'hidden' : 'visible') satisfies Message);
  }

  #shouldTakeOver(): boolean {
    return this.#roundsWithoutBeat > this.#patience || (this.#isHostHidden && !isHidden());
  }

  /** A hidden tab runs a timer that a timer has set only once a minute. */
  #planRound(): void {
    if (!this.closed.aborted) this.#timer = setTimeout(() => this.#onRound(), ROUND);
  }

  #onRound(): void {
    nextTurn(() => this.#planRound());
    this.#watchLeader();
    if (this.#isHost) return this.#beat();
    if (++this.#roundsWithoutBeat > 1) this.#hosts.postMessage('ask' satisfies Message);
    if (this.#shouldTakeOver()) this.#turn.abort();
  }

  #watchLeader(): void {
    const { leaderId, membership } = this.tab.status;
    if (leaderId || !this.tab.run || membership === 'removed') {
      return this.#onLeader();
    }
    if (++this.#roundsWithoutLeader < ROUNDS_TO_REPORT || this.#hasReported) return;
    const reason = 'its database does not respond; close the other tabs of this site';
    this.#report('Waiting', `the voter of "${this.group}" does not respond: ${reason}`);
  }

  #onLeader(): void {
    [this.#roundsWithoutLeader, this.#hasReported, this.#patience] = [0, false, PATIENCE];
  }

  /** The listener may throw, or close the tab. */
  #report(code: string, text: string): void {
    this.#hasReported = true;
    queueMicrotask(() => this.report(new HamokError(code, text)));
  }
}

function isHidden(): boolean {
  return globalThis.document?.hidden === true;
}

function sleep(time: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => (clearTimeout(timer), signal.removeEventListener('abort', wake), resolve());
    const timer = setTimeout(wake, time);
    signal.addEventListener('abort', wake);
  });
}
