// The details of one collection that a trusted client follows as a whole.

import type { Change } from '../protocol/changes.js';
import type { Detail, JobDetail, Subscription } from '../protocol/details.js';
import type { Key } from '../protocol/keys.js';
import type { Index, Ticks } from '../protocol/wire.js';

/** Each part has the order of its insertions. */
export class Details {
  readonly jobs = new Map<string, JobDetail>();
  /** The number of jobs in each state. */
  readonly jobCounts = new Map<string, number>();
  /** Of a lock, including those that hold it. */
  readonly requests = new Set<Index>();
  readonly scheduled = new Set<Key>();
  readonly subscriptions = new Map<string, Subscription>();
  /** Of the entries of a map that expire. */
  readonly deadlines = new Map<Key, Ticks>();

  /** Returns whether a store can show any of them. Deadlines only change with their entries. */
  hasItems(): boolean {
    return this.jobs.size + this.requests.size + this.scheduled.size + this.subscriptions.size > 0;
  }

  apply(detail: Detail): void {
    switch (detail.type) {
      case 'Emptied':
        this.#discard(detail.kind);
        break;
      case 'Job':
        this.#setJob(detail.id, detail.job);
        break;
      case 'Request':
        if (detail.exists) this.requests.add(detail.request);
        else this.requests.delete(detail.request);
        break;
      case 'Scheduled':
        if (detail.exists) this.scheduled.add(detail.key);
        else this.scheduled.delete(detail.key);
        break;
      case 'Subscription':
        this.subscriptions.set(idOf(detail.subscription), detail.subscription);
        break;
      case 'Expires':
        this.deadlines.set(detail.key, detail.deadline);
        break;
    }
  }

  onChange(change: Change): void {
    // If the entry still has a deadline, that follows the change.
    if ('key' in change) this.deadlines.delete(change.key);
    if (change.type !== 'Notice' || !change.event) return;

    const { name, args } = change.event;
    if (!SUBSCRIPTION_EVENTS.includes(name)) return;

    const [event, peerId, metadata] = args as [string, string, Uint8Array];
    const subscription = { event, peerId, metadata };
    if (name === 'unsubscribed') this.subscriptions.delete(idOf(subscription));
    else this.subscriptions.set(idOf(subscription), subscription);
  }

  #setJob(id: string, job: JobDetail | undefined): void {
    this.#count(this.jobs.get(id), -1);
    this.#count(job, 1);

    if (job) this.jobs.set(id, job);
    else this.jobs.delete(id);
  }

  #count(job: JobDetail | undefined, amount: number): void {
    if (job) this.jobCounts.set(job.state, (this.jobCounts.get(job.state) ?? 0) + amount);
  }

  /** A collection of another kind may have the name by now. */
  #discard(kind: string): void {
    if (kind === 'Lock') this.requests.clear();
    if (kind === 'Schedule') this.scheduled.clear();
    if (kind === 'Emitter') this.subscriptions.clear();
    if (kind === 'Jobs') {
      this.jobs.clear();
      this.jobCounts.clear();
    }
  }
}

function idOf({ peerId, event }: Subscription): string {
  return `${peerId} ${event}`;
}

const SUBSCRIPTION_EVENTS = ['subscribed', 'unsubscribed', 'metadata-updated'];
