// A store in Redis, for keys that are numbers and values in JSON. `redis.ts` uses it.

import type { RemoteMap } from 'hamok';
import type { Redis } from 'ioredis';

/**
 * Redis runs a script atomically. When it is full, it refuses a script whose first write can add data.
 * So the token is written last, and after `PERSIST`, a write that adds nothing.
 */
const COMMIT = `
  local change = cjson.decode(ARGV[1])
  if (redis.call('GET', KEYS[2]) or '') ~= ARGV[2] then return 0 end
  if change.clear then redis.call('DEL', KEYS[1]) end
  for _, entry in ipairs(change.set) do redis.call('HSET', KEYS[1], entry[1], entry[2]) end
  for _, key in ipairs(change.remove) do redis.call('HDEL', KEYS[1], key) end
  redis.call('PERSIST', KEYS[2])
  redis.call('SET', KEYS[2], ARGV[3])
  return 1`;

export function createRemoteMap<V>(redis: Redis, mapId: string): RemoteMap<number, V> {
  const [entries, token] = [`{${mapId}}:entries`, `{${mapId}}:token`];
  return {
    async getAll(keys) {
      const values = await redis.hmget(entries, ...keys.map(String));
      return keys.flatMap((key, i) =>
        values[i] ? [[key, JSON.parse(values[i]) as V] as const] : [],
      );
    },
    size: () => redis.hlen(entries),
    async *iterator() {
      for (const [key, value] of Object.entries(await redis.hgetall(entries))) {
        yield [Number(key), JSON.parse(value) as V];
      }
    },
    token: async () => (await redis.get(token)) ?? undefined,
    async commit({ expectedToken = '', token: nextToken, clear, set, remove }) {
      const change = JSON.stringify({
        clear,
        set: set.map(([key, value]) => [String(key), JSON.stringify(value)]),
        remove: remove.map(String),
      });
      // Tokens can be long, so they are not part of the JSON.
      return (await redis.eval(COMMIT, 2, entries, token, change, expectedToken, nextToken)) === 1;
    },
    isFull: (error) => /\bOOM /.test(String(error)),
  };
}
