// A remote map in Redis. Run it with `npx tsx examples/redis.ts redis://127.0.0.1:6379`.

import { Hamok, type HamokRemoteMapBuilderConfig, type RemoteMap } from 'hamok';
import { Redis } from 'ioredis';

type CachedItem = { id: string; value: string };

/**
 * Redis runs a script atomically. When it is full, it refuses a script whose first write can add data.
 * So the token is written last, and after `PERSIST`, a write that adds nothing.
 */
const COMMIT = `
  local change = cjson.decode(ARGV[1])
  if (redis.call('GET', KEYS[2]) or '') ~= change.expectedToken then return 0 end
  if change.clear then redis.call('DEL', KEYS[1]) end
  for _, entry in ipairs(change.set) do redis.call('HSET', KEYS[1], entry[1], entry[2]) end
  for _, key in ipairs(change.remove) do redis.call('HDEL', KEYS[1], key) end
  redis.call('PERSIST', KEYS[2])
  redis.call('SET', KEYS[2], change.token)
  return 1`;

function createRemoteMap(redis: Redis, mapId: string): RemoteMap<number, CachedItem> {
  const [entries, token] = [`{${mapId}}:entries`, `{${mapId}}:token`];
  return {
    async getAll(keys) {
      const values = await redis.hmget(entries, ...keys.map(String));
      return keys.flatMap((key, i) => (values[i] ? [[key, JSON.parse(values[i])] as const] : []));
    },
    size: () => redis.hlen(entries),
    async *iterator() {
      for (const [key, value] of Object.entries(await redis.hgetall(entries))) {
        yield [Number(key), JSON.parse(value)];
      }
    },
    token: async () => (await redis.get(token)) ?? undefined,
    async commit(change) {
      const encoded = JSON.stringify({
        ...change,
        expectedToken: change.expectedToken ?? '',
        set: change.set.map(([key, value]) => [String(key), JSON.stringify(value)]),
        remove: change.remove.map(String),
      });
      return (await redis.eval(COMMIT, 2, entries, token, encoded)) === 1;
    },
    isFull: (error) => /\bOOM /.test(String(error)),
  };
}

const redis = new Redis(process.argv[2]!);
const hamok = new Hamok({ found: true });
hamok.start();

const config: HamokRemoteMapBuilderConfig<number, CachedItem> = {
  mapId: 'remoteMapId',
  requestTimeoutInMs: 10_000,
  keyCodec: {
    encode(key) {
      const bytes = new Uint8Array(4);
      new DataView(bytes.buffer).setInt32(0, key);
      return bytes;
    },
    decode: (bytes) => new DataView(bytes.buffer, bytes.byteOffset).getInt32(0),
  },
  valueCodec: {
    encode: (value) => Buffer.from(JSON.stringify(value)),
    decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()),
  },
  maxOutboundMessageKeys: 1000,
  maxOutboundMessageValues: 1000,
  remoteMap: createRemoteMap(redis, 'remoteMapId'),
  noEvents: false,
  equalValues: (a, b) => a.id === b.id,
};
const remoteMap = hamok.createRemoteMap(config);
// This program founds a new group at each start. A group that lasts must not call this.
await remoteMap.adopt();

remoteMap.on('insert', (key, { value }) => console.log(`Inserted: ${key} = ${value}`));
remoteMap.on('update', (key, oldItem, newItem) => {
  console.log(`Updated: ${key} from ${oldItem.value} to ${newItem.value}`);
});
remoteMap.on('remove', (key, { value }) => console.log(`Removed: ${key} = ${value}`));

await remoteMap.set(1, { id: 'a', value: 'first' });
await remoteMap.updateIf(1, { id: 'b', value: 'second' }, { id: 'a', value: 'any' });
for await (const [key, item] of remoteMap.iterator()) console.log(key, item);
await remoteMap.remove(1);
console.log('Empty:', await remoteMap.isEmpty());

await hamok.close();
await redis.quit();
