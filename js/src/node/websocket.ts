// The server's side of a WebSocket (RFC 6455), without extensions.
//
// Libraries have one limit of size for the whole life of a connection. Here it depends on the rights.

import { createHash } from 'node:crypto';
import type { Socket } from 'node:net';
import { ByteWriter } from '../bytes.js';

const [CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG] = [0, 1, 2, 8, 9, 10];
const [FINAL, MASKED, MAX_CONTROL_BYTES] = [0x80, 0x80, 125];
const [NORMAL, PROTOCOL_ERROR, TOO_MANY, TOO_LARGE] = [1000, 1002, 1008, 1009];
const KEY_SUFFIX = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';

/** The time for the last message after the gateway has closed the connection. */
const CLOSE_TIME = 1000;

/** What the gateway lets a connection send. Beyond that, the connection ends. */
export interface ReadLimit {
  /** The size of the largest message. */
  readonly frameBytes: number;
  /** The most bytes until the server sends its next message. */
  readonly unansweredBytes: number;
  /** The most pings, pongs and fragments in a second, which the gateway does not get. */
  readonly otherMessages: number;
}

/** What a connection asks for. `server/src/http.rs` has the rules. */
export type HttpRequest =
  | { type: 'upgrade'; key: string; length: number }
  | { type: 'probe'; ifReady: string; ifNotReady: string }
  | { type: 'invalid'; reason: string; response: string };

/** What a connection needs of its port. */
export interface SocketOwner {
  /** Returns `undefined` if it needs more bytes. `searched` is their number in the last call. */
  parse(bytes: Uint8Array, searched: number): HttpRequest | undefined;
  /** It must lead to {@link ClientSocket.answerProbe}. */
  onProbe(): void;
  onFailedHandshake(reason: string): void;
  onMessage(message: Uint8Array): void;
  onClosed(): void;
}

/** One connection of a client. */
export class ClientSocket {
  /** It applies from the next {@link send} on. */
  nextLimit: ReadLimit;
  #limit: ReadLimit;
  #stage: 'handshake' | 'responding' | 'open' | 'closed' = 'handshake';
  /** How much of the request has arrived. */
  #requestBytes = 0;
  #probe: Extract<HttpRequest, { type: 'probe' }> | undefined;
  /** What the client may still send. */
  #budget: number;
  #sideFrames = { second: 0, count: 0 };
  /** The beginning of a frame. */
  #pending: ByteWriter | undefined;
  /** The beginning of a message that has several frames. */
  #fragments: ByteWriter | undefined;

  constructor(
    private readonly socket: Socket,
    limit: ReadLimit,
    private readonly owner: SocketOwner,
  ) {
    this.nextLimit = limit;
    this.#limit = limit;
    this.#budget = limit.unansweredBytes;

    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', (error) => this.#onError(error));
    socket.on('close', () => this.close());
    socket.on('end', () => {
      // A probe may end its side before it reads the response.
      if (this.#stage !== 'responding') this.close();
    });
  }

  answerProbe(isReady: boolean): void {
    if (this.#probe) this.#endWith(isReady ? this.#probe.ifReady : this.#probe.ifNotReady);
  }

  send(message: Uint8Array, onWritten: () => void): void {
    if (this.#stage !== 'open') return this.close();
    this.#limit = this.nextLimit;
    this.#budget = this.#limit.unansweredBytes;
    this.#write(BINARY, message, onWritten);
  }

  close(code = NORMAL): void {
    const { socket } = this;
    const stage = this.#stage;
    if (stage === 'closed') return;
    [this.#stage, this.#pending, this.#fragments] = ['closed', undefined, undefined];

    // A connection that sends nothing is the TCP check of a load balancer.
    if (stage === 'handshake' && this.#requestBytes > 0) {
      this.owner.onFailedHandshake('the request is incomplete');
    }
    this.owner.onClosed();

    if (stage !== 'open' || !socket.writable) return void socket.destroy();
    this.#write(CLOSE, Uint8Array.of(code >> 8, code & 0xff));
    this.#endWith('');
  }

  /** To destroy a socket with unread bytes would reset it, and the other side might miss the last ones. */
  #endWith(response: string): void {
    this.socket.end(response);
    setTimeout(() => this.socket.destroy(), CLOSE_TIME).unref();
  }

  #onError({ code }: NodeJS.ErrnoException): void {
    // Only the errors of TLS count. The check of a load balancer may disconnect at any point.
    if (this.#stage === 'handshake' && code?.startsWith('ERR_SSL_')) {
      const advice = 'the other side must use TLS 1.2 or 1.3, and trust the certificate';
      this.owner.onFailedHandshake(`${code}; ${advice}`);
    }
    this.close();
  }

  #onData(chunk: Buffer): void {
    const permitted = chunk.subarray(0, Math.max(0, this.#budget));
    this.#budget -= chunk.length;
    this.#pending?.append(permitted);
    const held = this.#pending;
    const all = held ? Buffer.from(held.bytes.buffer, 0, held.length) : permitted;
    let [rest, used] = [all, 1];
    while (used > 0 && rest.length > 0 && this.#stage !== 'closed') {
      used = this.#stage === 'open' ? this.#readFrame(rest) : this.#readHandshake(rest);
      rest = rest.subarray(used);
    }
    if (this.#budget < 0) {
      this.close(TOO_LARGE);
      this.socket.pause();
    } else if (rest.length === 0 || this.#stage === 'closed') this.#pending = undefined;
    else if (!held || rest.length < all.length) (this.#pending = new ByteWriter()).append(rest);
  }

  /** Returns the number of bytes that it has used. */
  #readHandshake(bytes: Buffer): number {
    if (this.#stage === 'responding') return bytes.length;

    const request = this.owner.parse(bytes, this.#requestBytes);
    this.#requestBytes = bytes.length;
    if (!request) return 0;

    if (request.type === 'upgrade') {
      this.#upgrade(request.key);
      return request.length;
    }

    this.#stage = 'responding';
    if (request.type === 'probe') {
      this.#probe = request;
      this.owner.onProbe();
    } else {
      this.owner.onFailedHandshake(request.reason);
      this.#endWith(request.response);
    }
    return bytes.length;
  }

  #upgrade(key: string): void {
    const proof = createHash('sha1').update(`${key}${KEY_SUFFIX}`).digest('base64');
    const headers = `Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${proof}`;
    this.socket.write(`HTTP/1.1 101 Switching Protocols\r\n${headers}\r\n\r\n`);
    this.#stage = 'open';
  }

  /** Returns the number of bytes that it has used. It checks the length before the content arrives. */
  #readFrame(bytes: Buffer): number {
    const [first = 0, second = 0] = [bytes[0], bytes[1]];
    const [type, short] = [first & ~FINAL, second & ~MASKED];
    const start = short < 126 ? 6 : short === 126 ? 8 : 14;
    if (bytes.length < start) return 0;
    const length =
      start === 6 ? short : start === 8 ? bytes.readUInt16BE(2) : Number(bytes.readBigUInt64BE(2));
    const isValid =
      type < CLOSE
        ? (this.#fragments ? [CONTINUATION] : [TEXT, BINARY]).includes(type)
        : type <= PONG && first >= FINAL && short <= MAX_CONTROL_BYTES;
    if (!isValid || second < MASKED) return (this.close(PROTOCOL_ERROR), 0);
    const size = type < CLOSE ? length + (this.#fragments?.length ?? 0) : 0;
    if (size > this.#limit.frameBytes) return (this.close(TOO_LARGE), 0);
    if (bytes.length < start + length) return 0;
    const content = bytes.subarray(start, start + length);
    for (let i = 0; i < length; i++) content[i]! ^= bytes[start - 4 + (i & 3)]!;
    this.#onFrame(type, first >= FINAL, content);
    return start + length;
  }

  #onFrame(type: number, isFinal: boolean, content: Uint8Array): void {
    if (type === CLOSE) return this.close(replyToClose(content));
    if (type > CLOSE || !isFinal) {
      const second = Math.floor(performance.now() / 1000);
      if (this.#sideFrames.second !== second) this.#sideFrames = { second, count: 0 };
      if (++this.#sideFrames.count > this.#limit.otherMessages) return this.close(TOO_MANY);
    }
    if (type === PING && !this.socket.writableNeedDrain) this.#write(PONG, content);
    if (type > CLOSE) return;
    const fragments = isFinal ? this.#fragments : (this.#fragments ?? new ByteWriter());
    fragments?.append(content);
    this.#fragments = isFinal ? undefined : fragments;
    if (isFinal) this.owner.onMessage(fragments?.content() ?? content);
  }

  #write(type: number, content: Uint8Array, onWritten?: () => void): void {
    const { length } = content;
    const head = Buffer.alloc(length < 126 ? 2 : length < 1 << 16 ? 4 : 10);
    head.set([FINAL | type, head.length === 2 ? length : head.length === 4 ? 126 : 127]);
    if (head.length === 4) head.writeUInt16BE(length, 2);
    if (head.length === 10) head.writeUInt32BE(length, 6);
    this.socket.write(Buffer.concat([head, content]), onWritten);
  }
}

/** Returns the code for the reply to a close frame: the client's own one, if it is valid (RFC 6455 §7.4). */
function replyToClose(content: Uint8Array): number {
  if (content.length === 0) return NORMAL;
  if (content.length === 1) return PROTOCOL_ERROR;

  const code = (content[0]! << 8) | content[1]!;
  // 1004 is reserved, and 1005 and 1006 are never sent.
  const isStandard = (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014);
  const isOfApplication = code >= 3000 && code <= 4999;
  return isStandard || isOfApplication ? code : PROTOCOL_ERROR;
}
