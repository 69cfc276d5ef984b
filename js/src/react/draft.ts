import { useState } from 'react';
import { HamokError } from '../client/index.js';

interface Draft<T> {
  readonly identity: string;
  readonly value: T;
  readonly error?: Error;
}

/**
 * Returns the value for an input that shows stored data, a function that changes it, and the error of `save`.
 *
 * The value is the user's latest change until that is saved, and otherwise `stored`. If `save` fails, the change
 * remains visible, and the error is set until the next change.
 *
 * `key` identifies the entry, and is compared as JSON. A change is never shown for another key.
 *
 * @example
 * const [text, setText, error] = useDraft(id, stored, (text) => notes.set(id, text));
 * return <input value={text} onChange={(event) => setText(event.target.value)} />;
 */
export function useDraft<T>(
  key: unknown,
  stored: T,
  save: (value: T) => Promise<unknown>,
): [value: T, change: (value: T) => void, error: Error | undefined] {
  if (typeof save !== 'function') {
    throw new HamokError('InvalidArgument', 'useDraft needs a key, a value and a function');
  }

  const identity = identityOf(key);
  const [lastDraft, setDraft] = useState<Draft<T>>();
  const draft = lastDraft?.identity === identity ? lastDraft : undefined;

  async function change(value: T): Promise<void> {
    const own: Draft<T> = { identity, value };
    setDraft(own);

    // A completed call is visible to stores, so the input never returns to an older value.
    let remaining: Draft<T> | undefined;
    try {
      await save(value);
    } catch (error) {
      remaining = { ...own, error: error as Error };
    }
    setDraft((latest) => (latest === own ? remaining : latest));
  }

  return [draft ? draft.value : stored, (value) => void change(value), draft?.error];
}

function identityOf(key: unknown): string {
  return JSON.stringify([key], (_, part: unknown) =>
    typeof part === 'bigint' ? `${part}n` : part,
  );
}
