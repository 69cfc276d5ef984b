// Data that only the server writes. The page asks a worker for each change.

import { memo } from 'react';
import { useCollections, useLatest, useWatch } from './hamok.js';
import { Composer, Missing, Problem, colorOf } from './parts.js';

export function Chat({ room, me }: { room: string; me: string }) {
  const { chat, inbox } = useCollections();
  const { data, error, hasOlder, isLoadingOlder, olderError, loadOlder } = useLatest(
    chat.prefix(room),
    50,
  );

  async function send(text: string): Promise<void> {
    // A message may wait for five minutes while the page is offline.
    const refusal = await inbox.request({ room, text }, { deadlineInMs: 300_000 });
    if (refusal) throw new Error(refusal);
  }

  const rows = data?.map(([[, number], { author, text }]) => (
    <Row key={number} name={author} text={text} me={me} />
  ));
  return (
    <section id="talk">
      <h2>Chat</h2>
      <div id="log" role="log" tabIndex={0} aria-label="Messages">
        {rows ? <ul id="chat">{rows}</ul> : <Missing error={error} />}
        <Problem error={olderError} />
        {hasOlder && (
          <button id="older" aria-disabled={isLoadingOlder} onClick={loadOlder}>
            Show older messages
          </button>
        )}
      </div>
      <Composer label="Write a message" action="Send" send={send} />
    </section>
  );
}

export function Ranking({ room, me }: { room: string; me: string }) {
  const { ranking } = useCollections();
  const { data, error } = useWatch(ranking.prefix(room));

  const rows = data
    ?.slice(0, 5)
    .map(([[, score, name]]) => <Row key={name} name={name} text={`${score}`} me={me} />);
  return (
    <section id="scores">
      <h2>
        Leaderboard <small>one point per message</small>
      </h2>
      {rows ? <ol id="ranking">{rows}</ol> : <Missing error={error} />}
    </section>
  );
}

const Row = memo(function Row({ name, text, me }: { name: string; text: string; me: string }) {
  return (
    <li className={name === me ? 'mine' : undefined} style={colorOf(name)}>
      <span>{name}</span>
      <span>{text}</span>
    </li>
  );
});
