// Finds the public methods and getters of collections that a test does not use.

import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type HamokClient, cbor } from 'hamok/client';
import { PACKAGE } from '../servers/support.js';

/** Returns all of them, such as `map.set`. Each is removed from the result when a client uses it. */
export function trackUse(client: HamokClient): Set<string> {
  const map = client.createMap({ mapId: '1', keyCodec: cbor.tuple(cbor.u8, cbor.u8) });
  const samples = {
    map,
    prefix: map.prefix(0),
    queue: client.createQueue({ queueId: '2' }),
    record: client.createRecord({ recordId: '3' }),
    emitter: client.createEmitter({ emitterId: '4' }),
    lock: client.createLock({ lockId: '5' }),
    jobs: client.createJobs({ jobsId: '6' }),
    leases: client.createLeases({ leasesId: '7' }),
    schedule: client.createSchedule({ scheduleId: '8' }),
  };

  const isPublic = publicNames();
  const unused = new Set<string>();
  const tracked = new Set<object>([Object.prototype]);
  for (const [kind, sample] of Object.entries(samples)) {
    let prototype = Object.getPrototypeOf(sample);
    while (!tracked.has(prototype)) {
      tracked.add(prototype);
      for (const name of Object.getOwnPropertyNames(prototype)) {
        if (!isPublic.has(name) || name === 'constructor') continue;
        unused.add(`${kind}.${name}`);
        observe(prototype, name, () => unused.delete(`${kind}.${name}`));
      }
      prototype = Object.getPrototypeOf(prototype);
    }
  }
  return unused;
}

/** The declarations lack the internal names. */
function publicNames(): Set<string> {
  const folder = join(PACKAGE, 'dist/types/collections');
  const text = readdirSync(folder).map((file) => readFileSync(join(folder, file), 'utf8'));
  return new Set(text.join('').match(/(?<=^ {4}(get )?)\w+(?=[(<])/gm));
}

function observe(prototype: object, name: string, onUse: () => void): void {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name)!;
  const part = descriptor.get ? 'get' : 'value';
  Object.defineProperty(prototype, name, {
    [part](...args: unknown[]): unknown {
      onUse();
      return Reflect.apply(descriptor[part], this, args);
    },
  });
}
