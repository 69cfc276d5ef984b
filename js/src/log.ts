import { Instance } from './engine/instance.js';
import { engineModule } from './engine/module.js';

/** An entry of the log that all nodes replicate. */
export interface LogEntry {
  index: number;
  /** The term of the leader that has written it. */
  term: number;
  /** `internal` are the first entry of a leader, sessions, and the passing of time. */
  kind: 'call' | 'members' | 'internal';
}

let instance: Instance | undefined;

/** Returns the entries in the content of a {@link HamokStorage}, without those of its snapshot. */
export function inspectLog(content: Uint8Array): LogEntry[] {
  const entries = (instance ??= new Instance(engineModule())).inspect(content);
  return (entries as [number, number, LogEntry['kind']][]).map(([index, term, kind]) => {
    return { index, term, kind };
  });
}
