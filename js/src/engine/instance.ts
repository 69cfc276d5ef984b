// One instance of the WebAssembly module. `engine/src/exports.rs` is the other side.

import { ByteWriter } from '../bytes.js';
import { HamokError, type Outcome, messageOf } from '../error.js';
import { type Value, readValues, writeValue } from './values.js';

interface Exports {
  memory: WebAssembly.Memory;
  input(length: number): number;
  output(): number;
  output_length(): number;
  create(): number;
  inspect(): number;
  ask(now: number): number;
  run(now: number): number;
}

/** Returns whether a key or a value has the type of a right of a client. */
export type Accepts = (id: number, right: number, isKey: boolean, bytes: Uint8Array) => boolean;

/** Each node has its own memory, so that a fault ends only one, and its memory can be released. */
export class Instance {
  readonly #exports: Exports;
  readonly #question = new ByteWriter();
  #bytes = new Uint8Array();
  #view = new DataView(this.#bytes.buffer);
  #crash: HamokError | undefined;
  #isChecking = false;

  constructor(module: WebAssembly.Module, check?: Accepts) {
    // An exception would leave the engine in the middle of a step.
    const accepts = (id: number, right: number, isKey: number, at: number, length: number) => {
      try {
        this.#isChecking = true;
        return check?.(id, right, isKey > 0, this.#memory().slice(at >>> 0, (at >>> 0) + length));
      } catch {
        return false;
      } finally {
        this.#isChecking = false;
      }
    };
    this.#exports = new WebAssembly.Instance(module, { hamok: { accepts } }).exports as never;
  }

  create(settings: Value): void {
    this.#exchange(settings, this.#exports.create, 0);
  }

  inspect(log: Uint8Array): Value {
    return this.#exchange([log], this.#exports.inspect, 0);
  }

  ask(now: number, question: Value): Value {
    return this.#exchange(question, this.#exports.ask, now);
  }

  /** Executes the commands and removes them. Returns the outputs, and when to run again. */
  run(now: number, commands: ByteWriter): { outputs: Value[]; wait: number } {
    const wait = this.#call(commands, this.#exports.run, now);
    return { outputs: this.#outputs(), wait };
  }

  #exchange(question: Value, action: (now: number) => number, now: number): Value {
    this.#question.clear();
    writeValue(this.#question, question);
    const isAnswer = this.#call(this.#question, action, now);
    const [answer] = this.#outputs();
    if (!isAnswer) throw errorOf(answer);
    return answer;
  }

  #call(input: ByteWriter, action: (now: number) => number, now: number): number {
    if (this.#crash) throw this.#crash;
    if (this.#isChecking) throw new HamokError('Busy', 'a codec cannot use its node');
    try {
      const at = this.#exports.input(input.length) >>> 0;
      this.#memory().set(input.content(), at);
      input.clear();
      return action(now);
    } catch (cause) {
      const message = `the engine has crashed: ${this.#panic() ?? messageOf(cause)}`;
      throw (this.#crash = new HamokError('Crashed', message, 'unknown', { cause }));
    }
  }

  /** Returns the message of a panic. There is none if the memory is full. */
  #panic(): string | undefined {
    try {
      const [[message]] = this.#outputs() as [[unknown]];
      return typeof message === 'string' && message.startsWith('panicked') ? message : undefined;
    } catch {
      return undefined;
    }
  }

  #outputs(): Value[] {
    const at = this.#exports.output() >>> 0;
    return readValues(this.#memory(), this.#view, at, at + (this.#exports.output_length() >>> 0));
  }

  #memory(): Uint8Array {
    // When the memory grows, its former buffer becomes empty.
    if (this.#bytes.length === 0) {
      this.#bytes = new Uint8Array(this.#exports.memory.buffer);
      this.#view = new DataView(this.#exports.memory.buffer);
    }
    return this.#bytes;
  }
}

export function errorOf(value: Value): HamokError {
  const [code, message, outcome] = value as [string, string, Outcome];
  return new HamokError(code, message, outcome);
}
