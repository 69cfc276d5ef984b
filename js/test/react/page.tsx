// Hydrates the application, and lets a test control it through the variable `page`.

import { Activity, StrictMode } from 'react';
import * as refresh from 'react-refresh/runtime';
import { evaluate, renders } from './app.js';

// React looks for this hook while it loads.
refresh.injectIntoGlobalHook(globalThis);
const { hydrateRoot } = await import('react-dom/client');
const { flushSync } = await import('react-dom');

const problems: string[] = [];
console.error = console.warn = (...parts) => problems.push(parts.join(' '));
addEventListener('error', (event) => problems.push(event.message));
addEventListener('unhandledrejection', (event) => problems.push(String(event.reason)));

const sockets: WebSocket[] = [];
globalThis.WebSocket = class extends WebSocket {
  constructor(url: string | URL) {
    super(url);
    sockets.push(this);
  }
};

/** Some bundlers register the exports of a module, and others only the components that it declares. */
function load(version: number, registersProvider = true) {
  const { App, HamokProvider } = evaluate(version);
  refresh.register(App, 'App');
  if (registersProvider) refresh.register(HamokProvider, 'HamokProvider');
  refresh.performReactRefresh();
  return App;
}

const App = load(0);
const container = document.querySelector('main')!;
const tree = (user: string, mode: 'visible' | 'hidden' = 'visible') => (
  <StrictMode>
    <Activity mode={mode}>
      <App url={container.dataset.url!} user={user} />
    </Activity>
  </StrictMode>
);
const root = hydrateRoot(container, tree('ada'));
const render = (...args: Parameters<typeof tree>) => root.render(tree(...args));

/** Mounts the application with a token that only arrives after its unmount. */
function mountWithLateToken(): () => void {
  let provide: (token: string) => void;
  const token = new Promise<string>((resolve) => (provide = resolve));
  root.render(<App url={container.dataset.url!} user="ada" token={() => token} />);

  return () => {
    root.unmount();
    setTimeout(() => provide('ada'));
  };
}

let signedIn = '';
const fetchToken = async () => signedIn;

/** Returns the text of the page right after the change of its user. The function for tokens stays the same. */
function signIn(user: string): string {
  signedIn = user;
  flushSync(() => root.render(<App url={container.dataset.url!} user={user} token={fetchToken} />));
  return `${container.querySelector('p')!.textContent} ${container.querySelector('input')!.value}`;
}

Object.assign(globalThis, {
  page: { problems, sockets, renders, root, load, render, mountWithLateToken, signIn },
});
