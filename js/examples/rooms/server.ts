// The server in Node.js. Its clients share the port of the web server.

import { once } from 'node:events';
import { Rights, startServer } from 'hamok/node';
import { collectionsOf } from './collections.js';
import { ROOMS } from './constants.js';
import { checkToken } from './login.js';
import { createSite } from './site.js';
import { publishMessages } from './worker.js';

const [dataDir, leaseSeconds, tokenSeconds, port, address] = process.argv.slice(2);
if (!address) throw new Error('expected FOLDER LEASE_SECONDS TOKEN_SECONDS PORT ADDRESS');
// This process must not outlast the one that has started it.
process.stdin.resume().on('end', () => process.exit());

const site = createSite(['/hamok'], Number(tokenSeconds));
const hamok = await startServer({
  address,
  dataDir,
  requestTimeoutInMs: Infinity,
  clients: { server: site, authorize, leaseTimeInMs: Number(leaseSeconds) * 1000 },
});
const collections = collectionsOf(hamok);
const { tabs, cursors, chat, ranking, todos, done, inbox } = collections;

await hamok.waitUntilReady();
// Guests follow prefixes of these maps, which needs an index.
for (const map of [tabs, cursors, chat, ranking, todos, done]) await map.buildIndex();

await once(site.listen(Number(port), '127.0.0.1'), 'listening');
console.log('ready');
await publishMessages(hamok, collections);

function authorize(token: string): Rights | undefined {
  const guest = checkToken(token);
  if (!guest) return undefined;

  let rights = Rights.user(guest.name)
    .validFor(guest.timeLeftInMs)
    .limits({ callBytes: 2048 })
    .read(tabs)
    .read(cursors)
    .read(chat)
    .read(ranking)
    // With this key, the messages of a guest keep their order, although several requests run at once.
    .request(inbox, { atMost: 100, orderingKey: guest.name });

  for (const room of ROOMS) {
    rights = rights
      .writeKey(cursors, [room, guest.name], { owned: true })
      .write(tabs.prefix(room, guest.name), { atMost: 32, owned: true })
      .write(todos.prefix(room), { atMost: 200 })
      .write(done.prefix(room), { atMost: 200 });
  }
  return rights;
}
