// A remote map in Redis. Run it with `npx tsx examples/redis.ts redis://127.0.0.1:6379`.

import { Hamok, type HamokRemoteMapBuilderConfig } from 'hamok';
import { Redis } from 'ioredis';
import { createRemoteMap } from './redis-store.js';

type CachedItem = { id: string; value: string };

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
