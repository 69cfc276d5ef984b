// A store in Redis, for keys that are numbers and values in JSON. `redis.ts` uses it.

import type { RemoteMap } from 'hamok';
import type { Redis } from 'ioredis';

/**
 * Redis runs a script atomically. When it is full, it refuses a script whose first write can add data.
 * So the token is written last, and after `PERSIST`, a write that adds nothing.
 */
const COMMIT = `
  local change = cjson.decode(ARGV[1])
  if (redis.call('HGET', KEYS[1], 'token') or '') ~= ARGV[2] then return 0 end
  if change.clear then redis.call('DEL', KEYS[1]) end
  for _, entry in ipairs(change.set) do redis.call('HSET', KEYS[1], entry[1], entry[2]) end
  for _, key in ipairs(change.remove) do redis.call('HDEL', KEYS[1], key) end
  redis.call('PERSIST', KEYS[1])
  redis.call('HSET', KEYS[1], 'token', ARGV[3])
  return 1`;

export function createRemoteMap<V>(redis: Redis, mapId: string): RemoteMap<number, V> {
  // The token shares one hash with the entries. If Redis evicts them, it goes too, and hamok reports the loss.
  const hash = `map:${mapId}`;
  return {
    async getAll(keys) {
      const values = await redis.hmget(hash, ...keys.map(String));
      return keys.flatMap((key, i) =>
        values[i] ? [[key, JSON.parse(values[i]) as V] as const] : [],
      );
    },
    size: async () => Math.max((await redis.hlen(hash)) - 1, 0),
    async *iterator() {
      for (const [key, value] of Object.entries(await redis.hgetall(hash))) {
        if (key !== 'token') yield [Number(key), JSON.parse(value) as V];
      }
    },
    token: async () => (await redis.hget(hash, 'token')) ?? undefined,
    async commit({ expectedToken = '', token: nextToken, clear, set, remove }) {
      const change = JSON.stringify({
        clear,
        set: set.map(([key, value]) => [String(key), JSON.stringify(value)]),
        remove: remove.map(String),
      });
      // Tokens can be long, so they are not part of the JSON.
      return (await redis.eval(COMMIT, 1, hash, change, expectedToken, nextToken)) === 1;
    },
    isFull: (error) => /\bOOM /.test(String(error)),
  };
}
