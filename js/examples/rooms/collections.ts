// The collections that guests use, with the types of `tokio/examples/rooms.rs`.

import { type HamokClient, cbor } from 'hamok/client';

const { string, u16, u64 } = cbor;

export function collectionsOf(client: HamokClient) {
  return {
    /** By room and guest. A point is in thousandths of the board's width and height. */
    cursors: client.createMap({
      mapId: 'cursors',
      keyCodec: cbor.tuple(string, string),
      valueCodec: cbor.struct({ x: u16, y: u16 }),
    }),
    /** By room and number. */
    chat: client.createMap({
      mapId: 'chat',
      keyCodec: cbor.tuple(string, cbor.ascending(u64)),
      valueCodec: cbor.struct({ author: string, text: string }),
    }),
    /** By room, score and guest. */
    ranking: client.createMap({
      mapId: 'ranking',
      keyCodec: cbor.tuple(string, cbor.descending(u64), string),
      valueCodec: cbor.unit,
    }),
    /** A worker moves these messages to the chat. */
    inbox: client.createJobs({
      jobsId: 'inbox',
      codec: cbor.struct({ room: string, text: string, author: string, proof: string }),
    }),
  };
}
