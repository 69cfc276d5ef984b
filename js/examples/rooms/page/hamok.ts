import { createHamokContext } from 'hamok/react';
import { collectionsOf } from '../collections.js';

export const {
  HamokProvider,
  useClient,
  useCollections,
  useConnection,
  useLatest,
  usePresence,
  useWatch,
} = createHamokContext(collectionsOf);
