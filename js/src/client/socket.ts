/** What a client needs of a `WebSocket`. */
export interface ClientSocket {
  binaryType: string;
  addEventListener(
    type: 'open' | 'message' | 'error' | 'close',
    listener: (event: object) => void,
  ): void;
  send(frame: Uint8Array): void;
  close(): void;
}
