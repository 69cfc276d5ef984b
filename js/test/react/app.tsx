// An application for the tests. Each tab keeps one entry, and lists those of its user.

import { cbor } from 'hamok/client';
import { createHamokContext, useDraft } from 'hamok/react';
import { memo, useEffect, useState } from 'react';

export interface AppProps {
  url: string;
  user: string;
  token?: () => Promise<string>;
}

/** The values of the rows that React has committed. */
export const renders: string[] = [];
const TAB = crypto.randomUUID();

const Row = memo(function Row({ entry }: { entry: [unknown, string] }) {
  useEffect(() => void renders.push(entry[1]));
  return <li>{entry[1]}</li>;
});

/** Stands for a module, which a hot reload evaluates again. */
export function evaluate(version: number) {
  const {
    HamokProvider,
    useCollections,
    useConnection,
    useLatest,
    usePresence,
    useUnsaved,
    useWatch,
  } = createHamokContext((client) => ({
    notes: client.createMap({
      mapId: 'notes',
      keyCodec: cbor.tuple(cbor.string, cbor.string),
      valueCodec: cbor.string,
    }),
  }));

  function Notes({ user }: { user: string }) {
    const { notes } = useCollections();
    const { status, data } = useWatch(notes.prefix(user));
    const [text, setText, error] = useDraft<string>(user, '', (next) =>
      notes.set([user, 'draft'], next),
    );
    const connection = useConnection();
    const value = text === 'unencodable' ? (Math.random() as never) : `${user} ${version}`;
    const presenceError = usePresence(notes, [user, TAB], value);

    return (
      <>
        <p title={presenceError?.code}>{`${connection.status} ${status}`}</p>
        <input
          value={text}
          title={error?.message}
          onChange={(event) => setText(event.target.value)}
        />
        <ul>
          {data?.map((entry) => (
            <Row key={entry[0][1]} entry={entry} />
          ))}
        </ul>
      </>
    );
  }

  /** Has a key only while it is open. */
  function Preview({ user }: { user: string }) {
    const { notes } = useCollections();
    const [isOpen, setOpen] = useState(false);
    const draft = useWatch(isOpen ? notes.only([user, 'draft']) : undefined);
    const latest = useLatest(isOpen ? notes.prefix(user) : null, 1);

    return (
      <>
        <output>{useUnsaved() ? 'unsaved' : 'saved'}</output>
        <output>{`${draft.data ?? draft.status} ${latest.status}`}</output>
        <button onClick={() => setOpen(!isOpen)} />
      </>
    );
  }

  function App({ url, user, token }: AppProps) {
    return (
      <HamokProvider
        urls={[url]}
        {...(token ? { user, token } : { token: user })}
        requestTimeoutInMs={Infinity}
      >
        <Notes user={user} />
        <Preview user={user} />
      </HamokProvider>
    );
  }

  return { App, HamokProvider, Notes };
}
