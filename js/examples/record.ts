// A record with its options, events and methods. Run it with `npx tsx examples/record.ts`.

import { Hamok, type HamokCodec } from 'hamok';

const hamok = new Hamok({ found: true });
hamok.start();

const text: HamokCodec<string> = {
  encode: (value) => new TextEncoder().encode(value),
  decode: (bytes) => new TextDecoder().decode(bytes),
};

const record = hamok.createRecord<{ foo: string; bar: number }>({
  recordId: 'record1',
  requestTimeoutInMs: 5000,
  maxOutboundMessageKeys: 1000,
  maxOutboundMessageValues: 100,
  equalValues: (a, b) => a === b,
  payloadsCodec: new Map([['foo', text]]),
  initialObject: { foo: 'value1' },
});
await record.ready;

record.on('insert', (payload) => console.log('Inserted:', payload));
record.on('update', (payload) => console.log('Updated:', payload));
record.on('remove', (payload) => console.log('Removed:', payload));
record.on('clear', () => console.log('Cleared all entries'));
record.on('close', () => console.log('Record closed'));

await record.set('bar', 42);
console.log('Not inserted, since it has:', await record.insert('bar', 43));
if (await record.updateIf('foo', 'value2', 'value1')) console.log('Value updated successfully');
await record.delete('bar');
await record.clear();

record.close();
if (record.closed) console.log('The record is closed');
await hamok.close();
