// The page of a guest. Its URL names the guest and the room, as in `/?Otter#garden`.

import { StrictMode, useEffect, useState, useSyncExternalStore } from 'react';
import { createRoot } from 'react-dom/client';
import { GUESTS, ROOMS } from '../constants.js';
import type { Login } from '../login.js';
import { Board } from './board.js';
import { Chat, Ranking } from './chat.js';
import { HamokProvider, useConnection } from './hamok.js';
import { Problem, colorOf } from './parts.js';
import { Todos } from './todos.js';

/** `site.ts` defines it. With the server in Node.js, it is `['/hamok']`. */
declare const SERVERS: string[];

const STATUS = {
  connecting: 'Connecting…',
  connected: 'Connected',
  disconnected: 'Reconnecting…',
  refused: 'Please reload',
};

function App() {
  const room = useSyncExternalStore(onNavigation, roomInUrl);
  const { login, error, signIn } = useLogin();
  if (!login) return <Problem error={error} />;

  // Each guest gets a new client. Without a timeout, changes wait while the page is offline.
  const token = async () => (await fetchLogin(login.name)).token;
  return (
    <HamokProvider user={login.name} urls={SERVERS} token={token} requestTimeoutInMs={Infinity}>
      <header>
        <h1>hamok rooms</h1>
        <nav aria-label="Rooms">
          {ROOMS.map((name) => (
            <a key={name} href={`#${name}`} aria-current={name === room ? 'page' : undefined}>
              {name}
            </a>
          ))}
        </nav>
        <select
          id="me"
          aria-label="Guest"
          style={colorOf(login.name)}
          value={login.name}
          onChange={(event) => signIn(event.target.value)}
        >
          {GUESTS.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <Status />
        <Problem error={error} />
      </header>
      <main>
        <Board room={room} me={login.name} />
        <Ranking room={room} me={login.name} />
        <Chat room={room} me={login.name} />
        <Todos room={room} />
      </main>
    </HamokProvider>
  );
}

function Status() {
  const { status } = useConnection();
  return (
    <p id="status" role="status" className={status}>
      {STATUS[status]}
    </p>
  );
}

// In your application, the login and the router replace the following functions.

function useLogin() {
  const [request, setRequest] = useState(() => ({ name: guestInUrl() }));
  const [result, setResult] = useState<{ login?: Login; error?: Error }>({});

  useEffect(() => {
    let isLatest = true;
    history.replaceState(null, '', `?${request.name}${location.hash}`);
    fetchLogin(request.name).then(
      (login) => isLatest && setResult({ login }),
      (error: Error) => isLatest && setResult((former) => ({ ...former, error })),
    );
    return () => {
      isLatest = false;
    };
  }, [request]);

  return { ...result, signIn: (name: string) => setRequest({ name }) };
}

async function fetchLogin(name: string): Promise<Login> {
  const response = await fetch(`/login/${name}`);
  if (!response.ok) throw new Error(`the login failed with status ${response.status}`);
  return response.json();
}

function guestInUrl(): string {
  const named = GUESTS.find((name) => `?${name}` === location.search);
  return named ?? GUESTS[Math.floor(Math.random() * GUESTS.length)]!;
}

function roomInUrl(): string {
  return ROOMS.find((name) => `#${name}` === location.hash) ?? 'lobby';
}

function onNavigation(listener: () => void): () => void {
  addEventListener('hashchange', listener);
  return () => removeEventListener('hashchange', listener);
}

createRoot(document.getElementById('root')!).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
