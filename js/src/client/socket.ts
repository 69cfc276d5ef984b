/** What a client needs of a `WebSocket`. */
export interface ClientSocket {
  binaryType: string;
  addEventListener(
    type: 'open' | 'message' | 'error' | 'close',
    listener: (event: object) => void,
  ): void;
  /** Gets a `Uint8Array`. Since TypeScript 6, the `WebSocket` of browsers does not accept that type in full. */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- a narrower type would break implementations or callers
  send(frame: any): void;
  close(): void;
}
