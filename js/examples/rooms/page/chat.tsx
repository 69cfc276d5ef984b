// Data that only the server writes. The page pushes a job, and follows its effects.

import { memo } from 'react';
import type { Login } from '../login.js';
import { useCollections, useWatch } from './hamok.js';
import { Composer, Missing, colorOf } from './parts.js';

export function Chat({ room, login }: { room: string; login: Login }) {
  const { chat, inbox } = useCollections();
  const { data, error } = useWatch(chat.prefix(room));
  const send = (text: string) => inbox.push({ room, text, author: login.name, proof: login.proof });

  const rows = data?.map(([[, number], { author, text }]) => (
    <Row key={number} name={author} text={text} me={login.name} />
  ));
  return (
    <section id="talk">
      <h2>Chat</h2>
      <div id="log" role="log" tabIndex={0} aria-label="Messages">
        {rows ? <ul id="chat">{rows}</ul> : <Missing error={error} />}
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
