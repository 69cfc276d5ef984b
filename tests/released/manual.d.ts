// The variables that the TypeScript programs in the released manual use without defining them.

import type { Server } from 'node:https';
import type { Fence, Hamok, HamokJobs, HamokLock, HamokMap } from 'hamok';

declare global {
  const hamok: Hamok;
  const server: Hamok;
  const seats: HamokMap<string, string>;
  const mails: HamokJobs<string>;
  const nightly: HamokLock;
  const httpsServer: Server;
  function send(mail: string, options: { signal: AbortSignal }): Promise<void>;
  function writeReport(fence: Fence | undefined, signal: AbortSignal): Promise<void>;
  function checkOriginAndSession(): boolean;
}
