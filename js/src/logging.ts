// What the package writes to the console.

import { invalid } from './error.js';

const LEVELS = ['silent', 'fatal', 'error', 'warn', 'info', 'debug', 'trace'] as const;

/** Each level includes those before it. */
export type HamokLogLevel = (typeof LEVELS)[number];

// `hamok/node` has its own copy of this file.
const LEVEL = Symbol.for('hamok log level');
const shared = globalThis as { [LEVEL]?: HamokLogLevel };

/**
 * Sets what all nodes of this process write to the console. The default is `warn`.
 *
 * `error` writes the `error` events that have no listener, `warn` adds problems and warnings, `info`
 * changes of the leader and of the members, and `debug` changes of the role.
 */
export function setHamokLogLevel(level: HamokLogLevel): void {
  if (!LEVELS.includes(level)) throw invalid('the log level', `one of ${LEVELS.join(', ')}`, level);
  shared[LEVEL] = level;
}

/** @internal */
export type ConsoleLevel = 'error' | 'warn' | 'info' | 'debug';
/** @internal */
export type LogWriter = (level: ConsoleLevel, parts: unknown[]) => void;

let writer: LogWriter | undefined;

/** @internal Lets a function write the lines in place of the console. */
export function setLogWriter(replacement: LogWriter): void {
  writer = replacement;
}

/** @internal */
export function log(level: ConsoleLevel, ...parts: unknown[]): void {
  if (LEVELS.indexOf(level) <= LEVELS.indexOf(shared[LEVEL] ?? 'warn')) {
    if (writer) writer(level, parts);
    else console[level](...parts);
  }
}
