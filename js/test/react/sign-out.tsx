// A page that holds a lock until its user signs out. The sign-in form is loaded with `lazy`.

import { createHamokContext } from 'hamok/react';
import { StrictMode, Suspense, lazy, useEffect, version } from 'react';
import { createRoot } from 'react-dom/client';

const { HamokProvider, useCollections } = createHamokContext((client) =>
  client.createLock({ lockId: 'editing' }),
);

function Editor() {
  const lock = useCollections();
  useEffect(() => void lock.acquire().catch(() => {}), [lock]);
  return 'editor';
}

// React hides the provider while the form loads, and then removes the hidden provider.
let finishLoading: (value: unknown) => void;
const loading = new Promise((resolve) => (finishLoading = resolve));
const SignIn = lazy(async () => {
  await loading;
  return { default: () => `sign in with React ${version}` };
});

function Fallback() {
  useEffect(() => finishLoading(undefined), []);
  return 'loading';
}

const root = createRoot(document.querySelector('main')!);
const url = location.hash.slice(1);

function render(user: string | undefined): void {
  const editor = user && (
    <HamokProvider urls={[url]} token={user}>
      <Editor />
    </HamokProvider>
  );
  root.render(
    <StrictMode>
      <Suspense fallback={<Fallback />}>{editor ?? <SignIn />}</Suspense>
    </StrictMode>,
  );
}

render('ada');
Object.assign(globalThis, { signOut: () => render(undefined) });
