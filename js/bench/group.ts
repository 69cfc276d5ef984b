// Three nodes in one thread, without a disk.

import type { Hamok } from 'hamok';

/** Connects three new nodes, and waits until all are ready. */
export async function startGroup(create: () => Hamok): Promise<Hamok[]> {
  const nodes = [create(), create(), create()];
  const byId = new Map(nodes.map((node) => [node.localPeerId, node]));
  for (const node of nodes) {
    node.on('message', (message, to) => byId.get(to)?.accept(message));
    for (const id of byId.keys()) node.addRemotePeerId(id);
    node.start();
  }

  await Promise.all(nodes.map((node) => node.waitUntilReady()));
  return nodes;
}
