// A page can show that its changes have not reached the group.

import assert from 'node:assert/strict';
import { scenario } from '../servers/support.js';
import { notesOf, startLimited } from './limited.js';
import { becomes } from './support.js';

scenario('a change is unsaved until its call ends, whatever its outcome', [], async (world) => {
  const server = await startLimited(world);
  await server.notes.buildIndex();
  const client = server.open();
  const notes = notesOf(client);
  const seen: boolean[] = [];
  client.unsaved.subscribe((isUnsaved) => seen.push(isUnsaved));

  const replaced = notes.setLatest(['ada', 'note'], 'first');
  const stored = notes.setLatest(['ada', 'note'], 'second');
  assert.equal(await replaced, false);
  assert.equal(client.unsaved.getSnapshot(), true);
  await stored;
  await becomes(() => seen, [false, true, false]);

  await assert.rejects(notes.set(['bob', 'note'], 'denied'), { code: 'Denied' });
  await becomes(() => seen, [false, true, false, true, false]);
});

scenario('reads, presences and initial contents are no unsaved changes', [], async (world) => {
  const { notes, open } = await startLimited(world);
  await notes.buildIndex();
  const client = open();
  const map = notesOf(client);
  const seen: boolean[] = [];
  client.unsaved.subscribe((isUnsaved) => seen.push(isUnsaved));

  const presence = client.presence(map);
  presence.set(['ada', 'tab'], 'here');
  await becomes(() => notes.size, 1);
  presence.leave();
  await map.read(['ada', 'tab']);
  await client.follow(map);
  assert.deepEqual(seen, [false]);

  const offline = open({ autoStart: false });
  const scores = offline.createMap({ mapId: 'scores', baseMap: [['ada', 1]] });
  assert.equal(offline.unsaved.getSnapshot(), false);

  // This change waits behind the initial contents.
  const change = assert.rejects(scores.set('ada', 2));
  assert.equal(offline.unsaved.getSnapshot(), true);
  await offline.close();
  await change;
  assert.equal(offline.unsaved.getSnapshot(), false);
});
