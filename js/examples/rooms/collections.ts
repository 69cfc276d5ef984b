// The collections that guests use, for the page and for `server.ts`. `tokio/examples/rooms.rs` has the same types.

import { type HamokClient, cbor } from 'hamok/client';

const { bool, string, u16, u64 } = cbor;
/** The room, the time of creation, and a random id. */
const TODO_KEY = cbor.tuple(string, cbor.ascending(u64), string);

export type TodoKey = cbor.Infer<typeof TODO_KEY>;
export type Collections = ReturnType<typeof collectionsOf>;

export function collectionsOf(node: Pick<HamokClient, 'createMap' | 'createJobs'>) {
  return {
    /** By room, guest and tab. */
    tabs: node.createMap({
      mapId: 'tabs',
      keyCodec: cbor.tuple(string, string, string),
      valueCodec: cbor.unit,
    }),
    /** By room and guest. A point is in thousandths of the board's width and height. */
    cursors: node.createMap({
      mapId: 'cursors',
      keyCodec: cbor.tuple(string, string),
      valueCodec: cbor.struct({ x: u16, y: u16 }),
    }),
    /** By room and number. */
    chat: node.createMap({
      mapId: 'chat',
      keyCodec: cbor.tuple(string, cbor.ascending(u64)),
      valueCodec: cbor.struct({ author: string, text: string }),
    }),
    /** By room, score and guest. */
    ranking: node.createMap({
      mapId: 'ranking',
      keyCodec: cbor.tuple(string, cbor.descending(u64), string),
      valueCodec: cbor.unit,
    }),
    /** Each field of a to-do has its own map, so that a change of one never overwrites another. */
    todos: node.createMap({ mapId: 'todos', keyCodec: TODO_KEY, valueCodec: string }),
    done: node.createMap({ mapId: 'done', keyCodec: TODO_KEY, valueCodec: bool }),
    /** A worker moves these messages to the chat. Its result is the reason of a refusal. */
    inbox: node.createJobs({
      jobsId: 'inbox',
      codec: cbor.struct({ room: string, text: string }),
      resultCodec: cbor.option(string),
    }),
  };
}
