import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, messageOf } from '../error.js';
import { checkBeforeReading } from './signal.js';

/** One attempt at a job, with its value still encoded. */
export interface Attempt {
  readonly id: string;
  readonly value: Value;
  readonly number: number;
  readonly fence: Value;
  readonly receipt: Value;
  readonly pusher: Value;
  readonly isAsked: boolean;
  readonly signal: AbortSignal;
  isHeld(): boolean;
  /** Aborts the signal, although the worker still has the job. */
  abort(reason: HamokError): void;
}

export type Execute = (attempt: Attempt) => unknown;

/** `Execute` returns it if it has completed or declined its job. The engine cannot distinguish that from a lost attempt. */
export const COMPLETED = Symbol();

const LOST = 'the worker was blocked or cut off';
const MAX_LOST = 1024;

/** Executes one job at a time. It claims the next one only when `execute` has ended. */
export class Worker {
  readonly #driver: Host;
  readonly #jobsId: string;
  /**
   * The latest attempts that the workers of this node have lost. The group may not count them. A job
   * that blocks the thread would then run forever, so such an attempt fails when it comes again.
   */
  readonly #lost: Set<string>;
  readonly #context = currentContext();
  #isStopped = false;
  /** The task that waits for a job, or executes one. */
  #task: number | undefined;
  /** The ends of the tasks. A task that completes its job may still run beside the next one. */
  readonly #ends: Promise<void>[] = [];

  constructor(driver: Host, jobsId: string, lost: Set<string>) {
    this.#driver = driver;
    this.#jobsId = jobsId;
    this.#lost = lost;
  }

  /** Takes no further job. */
  stop(): void {
    if (!this.#isStopped && this.#task !== undefined) this.#driver.command(['end', this.#task]);
    this.#isStopped = true;
  }

  async run(execute: Execute): Promise<void> {
    do {
      this.#claim(execute);
      while (this.#ends.length > 0) await this.#ends.shift();
    } while (this.#mayClaim());
  }

  #mayClaim(): boolean {
    return !this.#isStopped && this.#driver.isRunning;
  }

  #claim(execute: Execute): void {
    const end = this.#next(execute);
    // It may fail while `run` still waits for the previous task.
    end.catch(() => undefined);
    this.#ends.push(end);
  }

  #endJob(task: number, result: string | true, execute: Execute): void {
    this.#driver.command(['jobEnded', task, result]);
    if (result !== true) return;

    this.#driver.withCompletion(task, () => {
      if (this.#task === task && this.#mayClaim()) this.#claim(execute);
    });
  }

  #next(execute: Execute): Promise<void> {
    const lost = new AbortController();
    let [attempt, isRunning, execution] = ['', false, Promise.resolve()];
    let isInterrupted = false;
    let isCompleted = false;
    const abort = (reason: HamokError) => this.#context(() => lost.abort(reason));
    const interrupt = () => {
      isInterrupted = true;
      abort(new HamokError('JobLost', 'this attempt has ended'));
    };
    const isHeld = () => isRunning && !lost.signal.aborted;
    checkBeforeReading(lost.signal, () => {
      if (isRunning && this.#driver.ask('fence', task) === undefined) interrupt();
    });
    const begin = async (report: Value[]) => {
      [attempt, isRunning] = [`${report[0]} ${report[2]}`, true];
      let result: string | true = true;
      try {
        if (this.#lost.has(attempt)) throw new Error(LOST);
        const job = { ...jobOf(report), signal: lost.signal, isHeld, abort };
        const returned = await this.#context(() => execute(job));
        isCompleted = returned === COMPLETED;
        if (isCompleted) this.#lost.delete(attempt);
      } catch (error) {
        result = messageOf(error);
      }
      isRunning = false;
      // The engine may confirm the attempt again, but the job may have returned without its work.
      const ended = isInterrupted ? LOST : result;
      this.#driver.afterWaiting(() => this.#endJob(task, ended, execute));
    };
    let task = 0;
    return new Promise((resolve, reject) => {
      this.#task = task = this.#driver.begin('work', [this.#jobsId], {
        progress: ([kind, ...report]) => {
          if (kind === 'job') return void (execution = begin(report));
          if (isRunning) interrupt();
          this.#remember(attempt, report[0] === true && !isCompleted);
        },
        done: () => {
          if (this.#task === task) this.#task = undefined;
          // Without a job, it was stopped, or the node closes.
          this.#isStopped ||= attempt === '';
          resolve(execution);
        },
        failed: (error) => {
          if (this.#task === task) this.#task = undefined;
          this.stop();
          if (isRunning) interrupt();
          if (error.code === 'Stopped' || error.code === 'Closed') resolve();
          else reject(error);
        },
      });
    });
  }

  #remember(attempt: string, isLost: boolean): void {
    if (isLost) this.#lost.add(attempt);
    else this.#lost.delete(attempt);
    if (this.#lost.size > MAX_LOST) this.#lost.delete(this.#lost.values().next().value!);
  }
}

/** Names the parts of the report with which a task gets its job. */
function jobOf([id, value, number, fence, receipt, pusher, isAsked]: Value[]) {
  return {
    id: id as string,
    value,
    number: number as number,
    fence,
    receipt,
    pusher,
    isAsked: isAsked === true,
  };
}
