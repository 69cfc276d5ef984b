// The entry `hamok/react`. It takes values of the client only from `client/index.ts`, which is not bundled with it.

export { type HamokContext, createHamokContext } from './context.js';
export { useDraft } from './draft.js';
export type { ConnectionState, HamokProviderProps } from './provider.js';
