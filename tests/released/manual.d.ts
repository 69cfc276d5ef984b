// The variables that the TypeScript programs in the released manual use without defining them.

import type { Server } from 'node:https';
import type { Fence, Hamok, HamokJobs, HamokLock, HamokMap, HamokMessage } from 'hamok';
import type { HamokClient as Client } from 'hamok/client';

declare global {
  const cbor: typeof import('hamok').cbor;
  const Hamok: typeof import('hamok').Hamok;
  const HamokClient: typeof Client;
  const client: Client;
  const token: string;
  const cert: Buffer;
  const key: Buffer;
  const visits: HamokMap<string, number>;
  const freeSeats: HamokMap<number, number>;
  const requests: HamokMap<string, number>;
  const banner: { hide(): void; show(text: string): void };
  type Point = { x: number; y: number };
  const cursors: ReturnType<typeof client.createMap<[string, string], Point>>;
  const room: string;
  const me: string;
  const point: Point;
  function draw(user: string, point: Point): void;
  function update(change: unknown): void;
  function verify(token: string): Promise<{ name: string; room: string } | undefined>;
  function sendToAll(message: HamokMessage): void;
  function onMessage(listener: (message: HamokMessage) => void): void;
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
