// Components that use no shared data.

import { type CSSProperties, type SyntheticEvent, useState } from 'react';
import { MESSAGE_LENGTH } from '../constants.js';

interface ComposerProps {
  label: string;
  action: string;
  send: (text: string) => Promise<unknown>;
}

/** An input for new items. The user can continue while earlier ones are being sent. */
export function Composer({ label, action, send }: ComposerProps) {
  const [unsent, setUnsent] = useState(0);
  const [error, setError] = useState<Error>();

  async function submit(event: SyntheticEvent<HTMLFormElement>): Promise<void> {
    event.preventDefault();
    const input = event.currentTarget.querySelector('input')!;
    const text = input.value;
    input.value = '';
    setError(undefined);

    setUnsent((count) => count + 1);
    try {
      await send(text);
    } catch (failure) {
      setError(failure as Error);
      input.value ||= text;
    }
    setUnsent((count) => count - 1);
  }

  return (
    <>
      {unsent > 0 && <small className="unsent">{`Sending ${unsent}…`}</small>}
      <Problem error={error} />
      <form onSubmit={submit}>
        <input
          aria-label={label}
          placeholder={label}
          maxLength={MESSAGE_LENGTH}
          autoComplete="off"
          required
        />
        <button>{action}</button>
      </form>
    </>
  );
}

/** Stands in for data that has not arrived. */
export function Missing({ error }: { error: Error | undefined }) {
  return error ? <Problem error={error} /> : <small>Loading…</small>;
}

export function Problem({ error }: { error: Error | undefined }) {
  return error && <p role="alert">{error.message}</p>;
}

export function colorOf(name: string): CSSProperties {
  const hue = [...name].reduce((sum, letter) => (sum * 110 + letter.charCodeAt(0)) % 360, 0);
  return { '--hue': hue } as CSSProperties;
}
