import type { Hamok } from '../hamok.js';

/** The id of the voter of a group of tabs. */
export const VOTER = '1';

/** Returns the name of a Web Lock or of a channel. A node has one of each, with its id. */
export function nameOf(group: string, ...id: [string?]): string {
  return JSON.stringify([group, ...id]);
}

/** Gives each node its own channel, so that a message is only copied to its receiver. */
export function connect(node: Hamok, group: string, receive: (message: Uint8Array) => void): void {
  const inbox = new BroadcastChannel(nameOf(group, node.localPeerId));
  const outboxes = new Map<string, BroadcastChannel>();
  const closeOutboxes = () => {
    outboxes.forEach((outbox) => outbox.close());
    outboxes.clear();
  };
  inbox.onmessage = ({ data }) => data instanceof Uint8Array && receive(data);
  node.onInternal('message', (message, to) => {
    if (!outboxes.has(to)) outboxes.set(to, new BroadcastChannel(nameOf(group, to)));
    outboxes.get(to)?.postMessage(message.slice());
  });
  node.onInternal('members-changed', closeOutboxes);
  node.onInternal('close', () => {
    inbox.close();
    closeOutboxes();
  });
}

export function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) =>
    signal.aborted ? resolve(0) : signal.addEventListener('abort', resolve),
  );
}
