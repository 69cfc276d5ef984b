import { useState } from 'react';

interface Draft<T> {
  readonly value: T;
  readonly error?: Error;
}

/**
 * Returns the value for an input that shows stored data, a function that changes it, and the error of `save`.
 *
 * The value is the user's latest change until that is saved, and otherwise `stored`. If `save` fails, the change
 * remains visible. Give the component a `key` if it can show another entry later.
 *
 * @example
 * const [text, setText, error] = useDraft(stored, (text) => notes.set(id, text));
 * return <input value={text} onChange={(event) => setText(event.target.value)} />;
 */
export function useDraft<T>(
  stored: T,
  save: (value: T) => Promise<unknown>,
): [value: T, change: (value: T) => void, error: Error | undefined] {
  const [draft, setDraft] = useState<Draft<T>>();

  async function change(value: T): Promise<void> {
    const own: Draft<T> = { value };
    setDraft(own);

    // A completed call is visible to stores, so the input never returns to an older value.
    let remaining: Draft<T> | undefined;
    try {
      await save(value);
    } catch (error) {
      remaining = { value, error: error as Error };
    }
    setDraft((latest) => (latest === own ? remaining : latest));
  }

  return [draft ? draft.value : stored, (value) => void change(value), draft?.error];
}
