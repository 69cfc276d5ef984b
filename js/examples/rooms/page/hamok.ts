import { createHamokContext } from 'hamok/react';
import { collectionsOf } from '../collections.js';

export const { HamokProvider, useClient, useCollections, useConnection, usePresence, useWatch } =
  createHamokContext(collectionsOf);
