import type { Socket } from 'node:net';
import { MAX_QUEUED_BYTES } from '../browser/protocol.js';
import { HamokError } from '../index.js';

/** Strangers cannot make a server reserve more memory. */
const MAX_HANDSHAKE_BYTES = 64 << 10;
const MAX_ENVELOPE_BYTES = 64 << 20;
/** A frame that has begun must grow this much in `MAX_STALL` seconds, or its length is damaged. */
const PROGRESS_BYTES = 8 << 10;
const MAX_STALL = 5;
/** In seconds. It exceeds the time after which the sender closes an unused connection. */
const MAX_SILENCE = 180;
/** The milliseconds in which timeouts are counted. */
const STEP = 100;

/** Sends and receives frames: a length of four bytes, and as many bytes. */
export class Connection {
  /** Resolves with the reason when the connection has ended. */
  readonly ended: Promise<Error>;
  readonly #socket: Socket;
  #chunks: Buffer[] = [];
  #size = 0;
  /** The size at which the next length or frame is complete. */
  #needed = 4;
  #limit = MAX_HANDSHAKE_BYTES;
  #onFrame: ((frame: Buffer) => void) | undefined;
  /** The seconds without progress, and the size before them. */
  #stall = { seconds: 0, size: 0 };

  constructor(socket: Socket) {
    this.#socket = socket.setNoDelay(true).setKeepAlive(true, 5000);
    this.ended = new Promise((resolve) => {
      socket.on('error', resolve);
      socket.on('close', () => resolve(new Error('it closed the connection; check `tls`')));
    });
    socket.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk);
      this.#size += chunk.length;
      this.#split();
    });
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Returns the frame of the handshake. */
  first(): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      void this.ended.then(reject);
      this.#onFrame = (frame) => {
        this.#onFrame = undefined;
        resolve(frame);
      };
    });
  }

  /** Passes each later frame to a function. */
  receive(onFrame: (frame: Buffer) => void): void {
    [this.#onFrame, this.#limit] = [onFrame, MAX_ENVELOPE_BYTES];
    this.#split();
  }

  /** Sends a frame, or drops it if the receiver is slow. The core repeats what is still needed. */
  send(frame: Uint8Array): void {
    const socket = this.#socket;
    if (!socket.writable || socket.writableLength > MAX_QUEUED_BYTES) return;
    if (!socket.writableCorked) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    const bytes = Buffer.allocUnsafe(4 + frame.length);
    bytes.set(frame, bytes.writeUInt32BE(frame.length));
    socket.write(bytes);
  }

  /** Closes an incoming connection that is silent. It is called once per second. */
  check(): void {
    if (this.#size >= this.#stall.size + PROGRESS_BYTES) this.#onProgress();
    if (++this.#stall.seconds > (this.#size > 0 ? MAX_STALL : MAX_SILENCE)) this.close();
  }

  /** Returns a function that cancels the timeout. A pause of this process counts as one step. */
  closeAfter(timeout: number): () => void {
    const step = () => (timeout -= STEP) <= 0 && this.close(new Error('no reply'));
    const timer = setInterval(step, STEP).unref();
    return () => clearInterval(timer);
  }

  close(reason?: Error): void {
    this.#socket.uncork();
    this.#socket.destroy(reason);
  }

  #onProgress(): void {
    this.#stall = { seconds: 0, size: this.#size };
  }

  #split(): void {
    if (!this.#onFrame && this.#size > this.#limit) return this.close();
    if (this.#size < this.#needed) return;
    let rest = Buffer.concat(this.#chunks);
    while (this.#onFrame && this.isOpen && rest.length >= this.#needed) {
      const end = 4 + rest.readUInt32BE();
      if (end - 4 > this.#limit) {
        return this.close(new HamokError('Refused', 'it speaks another protocol, or uses TLS'));
      }
      this.#needed = rest.length < end ? end : 4;
      if (rest.length < end) break;
      this.#onFrame(rest.subarray(4, end));
      rest = rest.subarray(end);
    }
    [this.#chunks, this.#size] = [rest.length > 0 ? [rest] : [], rest.length];
    this.#onProgress();
  }
}
