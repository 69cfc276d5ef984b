// Sells seats with a transaction, expiry, jobs and a lock. Run it with `npx tsx examples/tickets.ts`.

import { Hamok } from 'hamok';

const hamok = new Hamok({ found: true });
hamok.start();

const seats = hamok.createMap<string, string>({ mapId: 'seats' });
const mails = hamok.createJobs<string>({ jobsId: 'mails' });
const reporter = hamok.createLock({ lockId: 'reporter' });

// A reservation ends by itself.
await seats.set('4a', 'reserved', { expiresInMs: 300 });
await new Promise((resolve) => seats.once('expire', resolve));

// No seat is sold twice, and none without its mail.
for (const name of ['ada', 'bob']) {
  const { committed } = await hamok.transaction({
    conditions: [seats.conditions.lacks('4a')],
    calls: [seats.calls.set('4a', name), mails.calls.push(`${name} has seat 4a`)],
  });
  console.log(name, committed ? 'has paid' : 'was too late');
}

// If this process ends, a worker of another one gets the job.
const done = new AbortController();
await mails.work(
  (job) => {
    console.log('mail:', job.value);
    done.abort();
  },
  { signal: done.signal },
);

// One process at a time.
await reporter.withLock(async () => console.log('seats sold:', await seats.readSize()));
await hamok.close();
