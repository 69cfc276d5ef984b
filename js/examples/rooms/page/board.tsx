// Presence: each guest in the room has a cursor. The tabs of a guest share it.
// On a slow link, a later position replaces one that still waits, so the cursor does not delay the chat.

import { type CSSProperties, type KeyboardEvent, type PointerEvent, memo, useState } from 'react';
import { useCollections, usePresence, useWatch } from './hamok.js';
import { Problem, colorOf } from './parts.js';

const TAB = crypto.randomUUID();

export function Board({ room, me }: { room: string; me: string }) {
  const { cursors } = useCollections();
  const [point, setPoint] = useState(() =>
    pointAt(200 + Math.random() * 500, 300 + Math.random() * 400),
  );
  const presenceError = usePresence(cursors, [room, me], point);
  const { data, error } = useWatch(cursors.prefix(room));

  function onPointer({ clientX, clientY, currentTarget }: PointerEvent): void {
    const { x, y, width, height } = currentTarget.getBoundingClientRect();
    setPoint(pointAt((1000 * (clientX - x)) / width, (1000 * (clientY - y)) / height));
  }

  function onKey(event: KeyboardEvent): void {
    if (!event.key.startsWith('Arrow')) return;

    event.preventDefault();
    const step = (direction: string) => (event.key === `Arrow${direction}` ? 25 : 0);
    setPoint(pointAt(point.x + step('Right') - step('Left'), point.y + step('Down') - step('Up')));
  }

  return (
    <section
      id="board"
      tabIndex={0}
      role="application"
      aria-labelledby="hint"
      onPointerDown={onPointer}
      onPointerMove={onPointer}
      onKeyDown={onKey}
    >
      <Guests room={room} me={me} />
      <Problem error={error ?? presenceError} />
      <p id="hint">Point, touch or use the arrow keys.</p>
      <div id="cursors">
        {data?.map(([[, name], at]) => (
          <Cursor key={name} name={name} at={at} isMine={name === me} />
        ))}
      </div>
    </section>
  );
}

/** A guest is present while any of its tabs is. */
function Guests({ room, me }: { room: string; me: string }) {
  const { tabs } = useCollections();
  const presenceError = usePresence(tabs, [room, me, TAB], null);
  const { data, error = presenceError } = useWatch(tabs.prefix(room));
  if (error) return <Problem error={error} />;

  const guests = new Set(data?.map(([[, name]]) => name));
  return <p id="guests">{data && `${guests.size} here`}</p>;
}

interface CursorProps {
  name: string;
  at: { x: number; y: number };
  isMine: boolean;
}

const Cursor = memo(function Cursor({ name, at, isMine }: CursorProps) {
  const style = { ...colorOf(name), '--x': at.x, '--y': at.y } as CSSProperties;
  return (
    <div className={isMine ? 'mine' : undefined} style={style}>
      <span>{name}</span>
    </div>
  );
});

function pointAt(x: number, y: number) {
  const clamp = (value: number) => Math.round(Math.min(Math.max(value, 0), 1000));
  return { x: clamp(x), y: clamp(y) };
}
