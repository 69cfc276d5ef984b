import { type HamokError, load } from 'hamok';
import { element, find, nameOf, setText } from './dom.js';
import { drawGraph } from './graph.js';
import { Network, type Server } from './program.js';
import { Row } from './rows.js';

const COLORS = ['red', 'green', 'blue', 'amber', 'violet', 'teal', 'pink', 'lime'];

await load();
const network = new Network();
const [key, value] = [find<HTMLInputElement>('#key'), find<HTMLInputElement>('#value')];
const updateGraph = drawGraph(network, report);
const rows = network.servers.map((server) => new Row(server, () => write(server), report));
let latestTerm = 0;

setInterval(update, 100);
// Also for clicks that the keyboard causes.
addEventListener('click', update);
update();
greet();

/** Makes the first write, so that the map is not empty. */
function greet(): void {
  const leader = network.servers.find(({ hamok }) => hamok.leader);
  (leader?.write('hello', 'world') ?? Promise.reject()).catch(() => setTimeout(greet, 200));
}

function write(server: Server): void {
  const subject = `${nameOf(server.id)} wrote ${key.value}: ${value.value}`;
  server.write(key.value, value.value).then(
    () => report(`${subject}. A majority has stored it.`, 'good'),
    ({ outcome }: HamokError) => {
      const consequence = outcome === 'unknown' ? 'It may still take effect' : 'It has no effect';
      report(`${subject}, but got no confirmation. ${consequence}.`, 'bad');
    },
  );
  // So the next click changes something, too.
  const next = COLORS.indexOf(value.value) + 1;
  if (next > 0) value.value = COLORS[next % COLORS.length]!;
}

function report(text: string, className = ''): void {
  const events = find('#events');
  events.prepend(element('li', className, text));
  events.children[5]?.remove();
}

function update(): void {
  const lastIndex = Math.max(...rows.map((row) => row.lastIndex));
  for (const row of rows) row.update(lastIndex);
  updateGraph();
  const running = network.servers.filter(({ state }) => state === 'running');
  const statuses = running.map(({ hamok }) => hamok.status).sort((a, b) => b.term - a.term);
  const leader = statuses.find(({ role }) => role === 'leader');
  const name = leader && nameOf(leader.peerId);
  if (leader && leader.term > latestTerm) {
    latestTerm = leader.term;
    report(`${name} was elected for term ${leader.term}.`);
  }
  const summary = leader
    ? `${name} leads in term ${leader.term}.`
    : 'No leader. An election needs 3 of 5.';
  setText(find('#summary'), summary);
}
