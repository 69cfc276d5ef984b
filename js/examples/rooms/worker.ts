// The rules of the chat. Guests cannot write to it, but only ask this worker to publish their messages.

import { type Hamok, cbor } from 'hamok';
import type { Collections } from './collections.js';
import { MESSAGE_LENGTH, ROOMS } from './constants.js';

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

  return inbox.serve(async (job) => {
    const { room, ...message } = job.value;
    const author = job.pusher.user;
    const text = [...message.text.trim()].slice(0, MESSAGE_LENGTH).join('');

    // A refusal is a result. After an error, the guest would only learn that the request has failed.
    if (author === undefined) return 'Only guests can write.';
    if (!ROOMS.includes(room)) return 'This room does not exist.';
    if (text === '') return 'The message is empty.';

    // The requests of a guest run one after the other, so no other one changes this score.
    const score = scores.get([room, author]) ?? 0;

    await numbers.update(room, (next, also) => {
      const number = next.value ?? 0;
      next.value = number + 1;

      also.conditions.push(job.condition);
      also.calls.push(
        job.completionWith(undefined),
        chat.calls.set([room, number], { ...message, author, text }),
        scores.calls.set([room, author], score + 1),
        ranking.calls.delete([room, score, author]),
        ranking.calls.set([room, score + 1, author], null),
      );
    });
    return undefined;
  });
}
