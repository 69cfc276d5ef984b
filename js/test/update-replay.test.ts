// Replays transcripts of the state machine of `update` in Rust, which `engine/examples/native/updates.rs` records. For the same facts
// and inputs, its twin must have the same outputs and timers.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import type { Value } from '../src/engine/values.js';
import type { Facts, Input } from '../src/updates/machine/io.js';
import { Machine } from '../src/updates/machine/rounds.js';
import { nativeProgram, runs } from './support/native.js';

const RUNS = 200;

type Variant = [string, ...Value[]];
type Step = [facts: Value[], input: Variant, outputs: Variant[], timer: number | undefined];

const FACTS = [
  'now',
  'first',
  'last',
  'lastAwaited',
  'timeout',
  'seesQueue',
  'standing',
  'isLimited',
];
const FIELDS: Record<string, string[]> = {
  Read: ['through', 'isBase'],
  ReadFailed: ['through'],
  Ran: ['batch', 'writes'],
  Shorten: ['updates'],
  Rejected: ['isTooLarge'],
  Kept: ['place'],
  Lapsed: ['place'],
  LockAnswered: ['place'],
};
const OUTPUTS =
  `Read, Run, Commit, Commit None, Commit Yields, Cancel, End Committed, End Read, End Failed, Join, Renew, Lock, Leave,
  Warn OtherWrites, Warn Limited, Warn LostTurn, Recover, End OtherWrites, End Limited, End LostTurn, End HoldsUpCalls`.split(
    /,\s+/,
  );

function objectOf(names: string[], values: Value[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name, at) => [name, values[at]]));
}

function inputOf([type, ...values]: Variant): Input {
  const fields = objectOf(FIELDS[type] ?? [], values);
  if (type === 'Ran') fields['batch'] = objectOf(['first', 'last', 'count'], values[0] as Value[]);
  return { type, ...fields } as Input;
}

test(`${RUNS} lines of updates decide as those of Rust, and make each kind of output`, async (t) => {
  const recorder = spawn(nativeProgram(), ['updates', `${RUNS}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(recorder, 'close');
  t.after(() => recorder.kill());

  const seen = new Set<string>();
  let lines = 0;
  for await (const [settings, ...steps] of runs(recorder.stdout)) {
    const [electionTimeout, isClient, seed] = settings as [number, boolean, number];
    const machine = new Machine({ electionTimeout, isClient, seed });

    for (const [at, [values, input, expected, timer]] of (steps as Step[]).entries()) {
      const facts = objectOf(FACTS, values) as unknown as Facts;
      const outputs = machine.step(facts, inputOf(input));
      const found = [lines, at, outputs.map(Object.values), machine.timer(facts)];
      assert.deepEqual(found, [lines, at, expected, timer]);
      for (const output of expected)
        seen.add(output.filter((it) => typeof it === 'string').join(' '));
    }
    lines += 1;
  }

  assert.deepEqual([await ended, lines], [[0, null], RUNS]);
  assert.deepEqual([...seen].sort(), OUTPUTS.sort());
});
