// Writes the package's lines so that no state of the standard output or error ends or stalls a server.
//
// The streams of Node.js block on a terminal, buffer without a limit for a pipe, and emit the error of a
// write to the application. An asynchronous `fs.write` that blocks would keep the process from exiting. So
// the lines go directly to the descriptor, without blocking, and wait here while it is full.
//
// A worker thread must use its streams, since its parent decides where they lead. They never block, but
// count as full at the size of a pipe.

import { closeSync, constants, fstatSync, openSync, readFileSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { isMainThread } from 'node:worker_threads';
import type { ConsoleLevel } from '../logging.js';

/** That of a file has no handle. */
type Stream = NodeJS.WriteStream & { _handle?: { setBlocking?(isBlocking: boolean): void } };

// The limits are those of `tokio/src/stderr_log.rs`.
const MAX_BYTES = 1 << 20;
const LAST_BYTES = 16 << 10;
const TIME_FOR_ALL_LINES = 2000;
const TIME_FOR_LAST_LINES = 3000;
const RETRY_DELAY = 20;

const WORKER_STREAM_BYTES = 64 << 10;

const outputs = new Map<number, Output>();

/** Writes a line through the console, which formats it, and which the application may have replaced. */
export function writeLog(level: ConsoleLevel, parts: unknown[]): void {
  const output = outputOf(level === 'error' || level === 'warn' ? 2 : 1);
  const { stream } = output;
  if (!output.canBypassStream()) return console[level](...parts);

  const lines: Buffer[] = [];
  stream.write = (chunk: string | Uint8Array): boolean => {
    lines.push(Buffer.from(chunk));
    return true;
  };
  try {
    console[level](...parts);
  } finally {
    Reflect.deleteProperty(stream, 'write');
  }

  for (const line of lines) output.add(line);
  output.writeSoon();
}

export function droppedLogLines(): number {
  let total = 0;
  for (const output of outputs.values()) total += output.dropped;
  return total;
}

function outputOf(descriptor: 1 | 2): Output {
  let output = outputs.get(descriptor);
  if (!output) {
    if (outputs.size === 0) process.on('exit', writeLastLines);
    output = new Output(descriptor, descriptor === 1 ? process.stdout : process.stderr);
    outputs.set(descriptor, output);
  }
  return output;
}

function writeLastLines(): void {
  if (!isMainThread) return outputs.forEach((output) => output.passLastLines());

  waitUntilWritten(TIME_FOR_ALL_LINES);
  for (const output of outputs.values()) output.dropOldest(LAST_BYTES);
  waitUntilWritten(TIME_FOR_LAST_LINES);
}

/** Blocks, since no timer runs during an exit. */
function waitUntilWritten(time: number): void {
  const end = performance.now() + time;
  while (performance.now() < end) {
    const results = [...outputs.values()].map((output) => output.writeLines());
    if (results.every(Boolean)) return;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_DELAY);
  }
}

/** The lines that wait for one descriptor. */
class Output {
  dropped = 0;
  #reported = 0;
  readonly #lines: Buffer[] = [];
  /** The size of `#lines`. */
  #bytes = 0;
  /** What remains of the line that is being written. */
  #rest: Buffer | undefined;
  /** Whether the last write has ended in the middle of a line. */
  #isWithinLine = false;
  #awaitsRetry = false;
  #workerStreamBytes = WORKER_STREAM_BYTES;

  constructor(
    readonly descriptor: number,
    readonly stream: Stream,
  ) {}

  canBypassStream(): boolean {
    // A test or a process manager may collect the output by replacing this method.
    if (Object.hasOwn(this.stream, 'write')) return false;
    // The console of Windows needs another encoding.
    return !(process.platform === 'win32' && isatty(this.descriptor));
  }

  /** A worker that exits cannot wait for its parent, and its stream only passes one more write. */
  passLastLines(): void {
    this.#workerStreamBytes = Infinity;
    this.stream.cork();
    this.writeLines();
    this.stream.uncork();
  }

  /** The stream of a worker would buffer without a limit while its parent does not read. */
  #passToParent(bytes: Buffer): number {
    // A replaced `write` gets the new lines at once, so the waiting ones must not depend on the parent.
    const isFull = this.stream.writableLength > this.#workerStreamBytes;
    if (isFull && this.canBypassStream()) return 0;
    if (this.#isBroken()) throw new Error('the output is closed');

    // A pending write keeps the worker alive, so all lines follow before it ends. A replaced `write` may call back at once.
    this.stream.write(bytes, () => queueMicrotask(() => this.writeSoon()));
    return bytes.length;
  }

  /**
   * By default, the parent passes a line on to the descriptor, and ends if that fails. This detects a closed socket
   * or named pipe without writing. For a pipe without a name, Node.js offers no such way.
   */
  #isBroken(): boolean {
    try {
      writeSync(this.descriptor, Buffer.alloc(0));
      if (!fstatSync(this.descriptor).isFIFO()) return false;
      const flags = constants.O_WRONLY | constants.O_NONBLOCK;
      closeSync(openSync(`/proc/self/fd/${this.descriptor}`, flags));
      return false;
    } catch (error) {
      return ['EPIPE', 'ENXIO', 'ENOSPC', 'EIO'].includes((error as NodeJS.ErrnoException).code!);
    }
  }

  add(line: Buffer): void {
    this.#lines.push(line);
    this.#bytes += line.length;
    this.dropOldest(MAX_BYTES);
  }

  /** The newest line remains, whatever its size. */
  dropOldest(keptBytes: number): void {
    while (this.#bytes > keptBytes && this.#lines.length > 1) {
      this.#bytes -= this.#lines.shift()!.length;
      this.dropped++;
    }
  }

  writeSoon(): void {
    // The stream may be in the middle of a line of the application.
    const isStreamBusy = this.stream._handle && this.stream.writableLength > 0;
    if (!isStreamBusy && this.writeLines()) return;

    if (this.#awaitsRetry) return;
    this.#awaitsRetry = true;
    setTimeout(() => {
      this.#awaitsRetry = false;
      this.writeSoon();
    }, RETRY_DELAY).unref();
  }

  /** Returns false if lines remain, because the descriptor is full. */
  writeLines(): boolean {
    while ((this.#rest ??= this.#takeLine())) {
      try {
        const written = this.#writeWithoutBlocking(this.#rest);
        if (written === 0) return false;
        this.#isWithinLine = written < this.#rest.length;
        this.#rest = this.#isWithinLine ? this.#rest.subarray(written) : undefined;
        const report = !this.#rest && this.#lines.length === 0 && this.#takeReport();
        if (report) this.add(report);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return false;
        this.#rest = undefined;
        this.dropped++;
      }
    }
    return true;
  }

  #takeLine(): Buffer | undefined {
    const line = this.#lines.shift();
    if (!line) return undefined;

    this.#bytes -= line.length;
    return this.#isWithinLine ? Buffer.concat([Buffer.from('\n'), line]) : line;
  }

  /** The line has the total, since it may be dropped itself. */
  #takeReport(): Buffer | undefined {
    if (this.dropped === this.#reported) return undefined;
    this.#reported = this.dropped;
    const text = `hamok: dropped log lines that could not be written; total=${this.dropped}\n`;
    return Buffer.from(text);
  }

  /** Other processes may share the mode of the descriptor, so it is only changed if needed, and for one write. */
  #writeWithoutBlocking(bytes: Buffer): number {
    if (!isMainThread) return this.#passToParent(bytes);

    const handle = this.stream._handle;
    if (!handle?.setBlocking || !this.#isBlocking()) return writeSync(this.descriptor, bytes);

    handle.setBlocking(false);
    try {
      return writeSync(this.descriptor, bytes);
    } finally {
      handle.setBlocking(true);
    }
  }

  /** Node.js lets only a terminal block. But a child process that inherits a pipe makes it block, too. */
  #isBlocking(): boolean {
    try {
      const info = readFileSync(`/proc/self/fdinfo/${this.descriptor}`, 'latin1');
      const flags = parseInt(/^flags:\s*(\d+)/m.exec(info)![1]!, 8);
      return (flags & constants.O_NONBLOCK) === 0;
    } catch {
      // Only Linux has the file.
      return isatty(this.descriptor);
    }
  }
}
