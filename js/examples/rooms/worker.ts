// The rules of the chat. Guests cannot write to it, but only push their messages to the inbox.

import { type Hamok, cbor } from 'hamok';
import type { Collections } from './collections.js';
import { MESSAGE_LENGTH, ROOMS } from './constants.js';
import { isAuthor } from './login.js';

const MESSAGES_PER_ROOM = 50;

/** Adds each message to the chat, and gives its author a point. That happens once, even if a job runs twice. */
export function publishMessages(
  hamok: Hamok,
  { chat, ranking, inbox }: Collections,
): Promise<void> {
  const { string, u64 } = cbor;
  /** By room and guest. */
  const scores = hamok.createMap({
    mapId: 'scores',
    keyCodec: cbor.tuple(string, string),
    valueCodec: u64,
  });
  /** The number of the next message of each room. */
  const numbers = hamok.createMap({ mapId: 'numbers', keyCodec: string, valueCodec: u64 });

  return inbox.work(async (job) => {
    const { room, proof, ...message } = job.value;
    const { author } = message;
    const text = [...message.text.trim()].slice(0, MESSAGE_LENGTH).join('');
    // An error would keep the job in the queue.
    if (!isAuthor(author, proof) || !ROOMS.includes(room) || text === '') return;

    for (;;) {
      const number = numbers.get(room) ?? 0;
      const score = scores.get([room, author]) ?? 0;
      const oldest = number - MESSAGES_PER_ROOM;
      const isNext =
        number === 0 ? numbers.conditions.lacks(room) : numbers.conditions.equals(room, number);

      const result = await hamok.transaction({
        conditions: [job.condition, isNext],
        calls: [
          job.completion,
          numbers.calls.set(room, number + 1),
          chat.calls.set([room, number], { ...message, text }),
          ...(oldest >= 0 ? [chat.calls.delete([room, oldest])] : []),
          scores.calls.set([room, author], score + 1),
          ranking.calls.delete([room, score, author]),
          ranking.calls.set([room, score + 1, author], null),
        ],
      });
      // Otherwise the worker of another server has changed this room since the read.
      if (result.committed || result.failedCondition === 0) return;
    }
  });
}
