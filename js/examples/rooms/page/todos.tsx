// Data that all guests edit. Each input shows stored data through `useDraft`, so it loses no keystroke.

import type { Call } from 'hamok/client';
import { useDraft } from 'hamok/react';
import { memo, useState } from 'react';
import type { TodoKey } from '../collections.js';
import { MESSAGE_LENGTH } from '../constants.js';
import { useClient, useCollections, useWatch } from './hamok.js';
import { Composer, Missing, Problem } from './parts.js';

export function Todos({ room }: { room: string }) {
  const { todos, done } = useCollections();
  const texts = useWatch(todos.prefix(room));
  const marks = useWatch(done.prefix(room));
  const add = (text: string) => todos.set([room, Date.now(), crypto.randomUUID()], text);

  const isDone = new Map(marks.data?.map(([id, mark]) => [id.join(), mark]));
  const rows = texts.data?.map(([id, text]) => (
    <Todo key={id.join()} id={id} text={text} isDone={isDone.get(id.join()) ?? false} />
  ));
  return (
    <section id="plans">
      <h2>To-dos</h2>
      {rows && marks.data ? (
        <ul id="todos">{rows}</ul>
      ) : (
        <Missing error={texts.error ?? marks.error} />
      )}
      {!texts.error && <Composer label="Add a to-do" action="Add" send={add} />}
    </section>
  );
}

const Todo = memo(function Todo(stored: { id: TodoKey; text: string; isDone: boolean }) {
  const { id } = stored;
  const client = useClient();
  const { todos, done } = useCollections();

  // Without the condition, a late edit would restore a to-do that another guest has removed.
  const change = (...calls: Call<unknown>[]) =>
    client.transaction({ conditions: [todos.conditions.has(id)], calls });
  const [text, setText, textError] = useDraft(id, stored.text, (next) =>
    change(todos.calls.set(id, next)),
  );
  const [isDone, setDone, doneError] = useDraft(id, stored.isDone, (next) =>
    change(done.calls.set(id, next)),
  );

  const [removalError, setRemovalError] = useState<Error>();
  const remove = () => change(todos.calls.delete(id), done.calls.delete(id)).catch(setRemovalError);

  return (
    <li>
      <input
        type="checkbox"
        aria-label="Done"
        checked={isDone}
        onChange={(event) => setDone(event.target.checked)}
      />
      <input
        type="text"
        aria-label="To-do"
        maxLength={MESSAGE_LENGTH}
        value={text}
        onChange={(event) => setText(event.target.value)}
      />
      <button aria-label="Remove" onClick={remove}>
        ×
      </button>
      <Problem error={textError ?? doneError ?? removalError} />
    </li>
  );
});
