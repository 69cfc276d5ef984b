// The collections of `tokio/examples/with_typescript.rs` and its orders, for servers and pages.

import { cbor, type Hamok } from 'hamok';

const ORDERS = 'set, get, push, pop, lock, holds, unlock, lead, id, members';

/** Returns a function that executes an order such as `set ada 7`, and returns one line. */
export function openOrders(hamok: Hamok): (order: string) => Promise<string> {
  // Rust declares the same fields, in the same order.
  const player = cbor.struct({ name: cbor.string, level: cbor.u32 });
  const players = hamok.createMap({ mapId: 'players', keyCodec: cbor.string, valueCodec: player });
  const letters = hamok.createQueue({ queueId: 'letters', codec: cbor.string });
  const turn = hamok.createLock<string>({ lockId: 'turn' });
  let guard: Awaited<ReturnType<typeof turn.acquire>> | undefined;

  async function execute([order, name = '', level]: string[]): Promise<unknown> {
    switch (order) {
      case 'set':
        return (await players.set(name, { name, level: Number(level) }))?.level;
      case 'get':
        await hamok.waitUntilCommitHead();
        return players.get(name)?.level;
      case 'push':
        return void (await letters.push(name));
      case 'pop':
        return letters.pop();
      case 'lock':
        return void (guard = await turn.acquire('TypeScript'));
      case 'holds':
        return guard?.held ?? false;
      case 'unlock':
        return void (await guard?.release());
      case 'lead':
        return hamok.transferLeadership(hamok.localPeerId);
      case 'id':
        return hamok.localPeerId;
      case 'members':
        return hamok.status.members.length;
      default:
        throw new Error(`expected one of: ${ORDERS}`);
    }
  }

  return (order) =>
    execute(order.split(' ')).then(
      (reply) => String(reply ?? '-'),
      (error: Error) => `error: ${error.message}`,
    );
}
