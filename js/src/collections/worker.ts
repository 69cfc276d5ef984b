import { currentContext } from '../context.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { HamokError, messageOf } from '../error.js';
import { checkBeforeReading } from './signal.js';

export type Execute = (report: Value[], lost: AbortSignal, isHeld: () => boolean) => unknown;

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
  #task = 0;

  constructor(driver: Host, jobsId: string, lost: Set<string>) {
    this.#driver = driver;
    this.#jobsId = jobsId;
    this.#lost = lost;
  }

  /** Takes no further job. */
  stop(): void {
    if (!this.#isStopped) this.#driver.command(['end', this.#task]);
    this.#isStopped = true;
  }

  async run(execute: Execute): Promise<void> {
    do await this.#next(execute);
    while (!this.#isStopped && this.#driver.isRunning);
  }

  #next(execute: Execute): Promise<void> {
    const lost = new AbortController();
    let [attempt, isRunning, execution] = ['', false, Promise.resolve()];
    let isInterrupted = false;
    const interrupt = () => {
      isInterrupted = true;
      this.#context(() => lost.abort(new HamokError('JobLost', 'this attempt has ended')));
    };
    checkBeforeReading(lost.signal, () => {
      if (isRunning && this.#driver.ask('fence', task) === undefined) interrupt();
    });
    const begin = async (report: Value[]) => {
      [attempt, isRunning] = [`${report[0]} ${report[2]}`, true];
      let result: string | true = true;
      try {
        if (this.#lost.has(attempt)) throw new Error(LOST);
        await this.#context(() =>
          execute(report, lost.signal, () => isRunning && !lost.signal.aborted),
        );
      } catch (error) {
        result = messageOf(error);
      }
      isRunning = false;
      // The engine may confirm the attempt again, but the job may have returned without its work.
      const ended = ['jobEnded', task, isInterrupted ? LOST : result];
      this.#driver.afterWaiting(() => this.#driver.command(ended));
    };
    let task = 0;
    return new Promise((resolve, reject) => {
      this.#task = task = this.#driver.begin('work', [this.#jobsId], {
        progress: ([kind, ...report]) => {
          if (kind === 'job') return void (execution = begin(report));
          if (isRunning) interrupt();
          this.#remember(attempt, report[0] === true);
        },
        // Without a job, it was stopped, or the node closes.
        done: () => ((this.#isStopped ||= attempt === ''), resolve(execution)),
        failed: (error) => {
          this.#isStopped = true;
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
