// The page of a guest. It shows the text of users only through `textContent`.

import { HamokClient, type HamokError } from 'hamok/client';
import { collectionsOf } from './collections.js';
import type { Login } from './login.js';

/** `start.ts` defines it. */
declare const SERVERS: string[];

const ROOMS = ['lobby', 'garden', 'attic'];
/** That makes 20 calls per second. A guest may make 100. */
const CURSOR_PAUSE = 50;

const $ = <T extends HTMLElement>(id: string) => document.getElementById(id) as T;
const [board, input] = [$('board'), $<HTMLInputElement>('text')];
const report = (error: Error) => ($('error').textContent = error.message);

// The connection

async function login(): Promise<Login> {
  // Each tab is a guest, and keeps its name when it reloads.
  const authorization = `Bearer ${(sessionStorage.tab ??= crypto.randomUUID())}`;
  const response = await fetch('/login', { headers: { authorization } });
  if (!response.ok) throw new Error(`the login failed with status ${response.status}`);
  return response.json();
}

const { name: me, proof } = await login().catch((error) => (report(error), Promise.reject(error)));
let server = 0;
const client = new HamokClient({
  urls: SERVERS,
  // The client calls this for each connection, and so renews a token that has expired.
  token: async () => (await login()).token,
  // Changes wait while the page has no connection.
  requestTimeoutInMs: Infinity,
  // This is only needed to show the number of the server.
  WebSocket: class extends WebSocket {
    constructor(url: string) {
      super(url);
      server = SERVERS.indexOf(url) + 1;
    }
  },
});
const { cursors, chat, ranking, inbox } = collectionsOf(client);

function showStatus(text: string): void {
  $('status').textContent = text;
  document.body.classList.toggle('connected', client.connected);
}
client.on('connected', () => showStatus(`Connected to server ${server}`));
client.on('disconnected', () => showStatus('Reconnecting…'));
client.on('error', report);
addEventListener('online', () => client.reconnect());

// The cursor of this guest

let room = '';
let point = { x: 200 + Math.floor(Math.random() * 500), y: 200 + Math.floor(Math.random() * 500) };
let [sentRoom, isSending, isOutdated] = ['', false, false];

/** Has one call pending at most, so that only the latest position waits for a connection. */
async function sendCursor(): Promise<void> {
  isOutdated = true;
  if (isSending) return;
  for (isSending = true; isOutdated; await new Promise((it) => setTimeout(it, CURSOR_PAUSE))) {
    isOutdated = false;
    if (sentRoom && sentRoom !== room) await cursors.delete([sentRoom, me]).catch(report);
    sentRoom = room;
    await cursors.set([room, me], point, { owned: true }).catch(report);
  }
  isSending = false;
}
// The group removes the cursor of a page that was frozen or offline for longer than its lease.
cursors.on('error', (it: HamokError) => (it.code === 'OwnershipLost' ? sendCursor() : report(it)));

function moveTo(x: number, y: number): void {
  const clamp = (value: number) => Math.round(Math.min(Math.max(value, 0), 1000));
  point = { x: clamp(x), y: clamp(y) };
  void sendCursor();
}

board.onpointerdown = board.onpointermove = ({ clientX, clientY }) => {
  const { x, y, width, height } = board.getBoundingClientRect();
  moveTo((1000 * (clientX - x)) / width, (1000 * (clientY - y)) / height);
};
board.onkeydown = (event) => {
  if (!event.key.startsWith('Arrow')) return;
  event.preventDefault();
  const step = (direction: string) => (event.key === `Arrow${direction}` ? 25 : 0);
  moveTo(point.x + step('Right') - step('Left'), point.y + step('Down') - step('Up'));
};

// Its messages

let unsent = 0;
const countUnsent = (change: number) =>
  ($('unsent').textContent = (unsent += change) > 0 ? `Sending ${unsent}…` : '');

$('form').onsubmit = async (event) => {
  event.preventDefault();
  const text = input.value;
  input.value = $('error').textContent = '';
  countUnsent(1);
  await inbox.push({ room, text, author: me, proof }).catch((error) => {
    report(error);
    input.value ||= text;
  });
  countUnsent(-1);
};

// What the room contains

/** Returns an element in the colour of a guest, with a `span` for the name and for each text. */
function row(tag: string, name: string, ...texts: string[]): HTMLElement {
  const element = document.createElement(tag);
  const hash = [...name].reduce((sum, it) => (sum * 110 + it.charCodeAt(0)) % 360, 0);
  element.style.setProperty('--hue', `${hash}`);
  element.classList.toggle('mine', name === me);
  for (const text of [name, ...texts]) {
    element.appendChild(document.createElement('span')).textContent = text;
  }
  return element;
}

/** Returns the child for a key, and creates it if it is new. */
function childOf(parent: HTMLElement, key: string, create: () => HTMLElement): HTMLElement {
  const found = ([...parent.children] as HTMLElement[]).find((it) => it.dataset.key === key);
  const child = found ?? parent.appendChild(create());
  child.dataset.key = key;
  return child;
}

/** Removes the other children. The rest stays, so that cursors glide and text remains selected. */
function keepOnly(parent: HTMLElement, children: Element[]): void {
  for (const child of [...parent.children]) if (!children.includes(child)) child.remove();
}

/** Each store follows one prefix, so the page only receives the data of its room. */
function followRoom(): (() => void)[] {
  return [
    client.store(cursors.prefix(room)).subscribe((entries = []) => {
      const children = entries.map(([[, name], { x, y }]) => {
        const cursor = childOf($('cursors'), name, () => row('div', name));
        cursor.style.setProperty('--x', `${x}`);
        cursor.style.setProperty('--y', `${y}`);
        return cursor;
      });
      keepOnly($('cursors'), children);
      $('count').textContent = `${entries.length} here`;
    }),
    client.store(chat.prefix(room)).subscribe((entries = []) => {
      const children = entries.map(([key, { author, text }]) =>
        childOf($('chat'), key.join(), () => row('li', author, text)),
      );
      keepOnly($('chat'), children);
    }),
    client
      .store(ranking.prefix(room), (it) => it.from(0, 5).entries)
      .subscribe((top = []) => {
        const rows = top.map(([[, score, name]]) => row('li', name, `${score}`));
        $('ranking').replaceChildren(...rows);
      }),
  ];
}

let subscriptions: (() => void)[] = [];

function enterRoom(): void {
  room = ROOMS.find((it) => `#${it}` === location.hash) ?? 'lobby';
  for (const link of document.querySelectorAll('a')) {
    link.ariaCurrent = link.hash === `#${room}` ? 'page' : null;
  }
  subscriptions.forEach((unsubscribe) => unsubscribe());
  subscriptions = followRoom();
  void sendCursor();
}

$('me').append('You are ', row('b', me));
addEventListener('hashchange', enterRoom);
enterRoom();
