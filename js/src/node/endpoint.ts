import type { Server } from 'node:net';
import { HamokError } from '../index.js';
import { describe, hasSeatOf, isForeign, isInGroupOf, isRunning, isSameProcess } from './card.js';
import type { Card } from './card.js';
import type { Connection } from './connection.js';
import { decodeHello, encodeOtherCluster, encodeWelcome } from './handshake.js';
import { replyToOtherVersion, type Hello } from './handshake.js';
import { Link } from './link.js';
import type { Network } from './network.js';
import { HANDSHAKE_TIMEOUT } from './sockets.js';

/** A node in this process or behind its relay. */
export interface Occupant {
  card(): Card;
  deliver(message: Uint8Array): void;
  onVisit?(visitor: Card): void;
  onPeerEnded?(id: string): void;
}

/** The time in which the former process of a seat must reply to keep it. */
const PROBE_TIMEOUT = 1000;

/**
 * The listener and the connections of one node.
 *
 * A node opens one connection to each node to which it sends messages, and only receives messages
 * on the connections that others open.
 */
export class Endpoint {
  listener: Server | undefined;
  readonly #links = new Map<string, Link>();
  readonly #incoming = new Map<string, Connection>();
  #isClosed = false;

  constructor(
    private readonly network: Network,
    readonly occupant: Occupant,
  ) {}

  send(message: Uint8Array, to: string): void {
    const local = this.network.endpoints.get(to);
    if (local) local.occupant.deliver(message);
    else this.connect(to)?.send(message);
  }

  /** Keeps a connection to a node for a while, if its address is known. */
  connect(id: string): Link | undefined {
    const link = this.#links.get(id);
    if (link) return link.keep();
    const { addresses, endpoints, isPaused } = this.network;
    if (this.#isClosed || isPaused || endpoints.has(id) || !addresses.get(id)) return undefined;
    const onEnded = () => this.occupant.onPeerEnded?.(id);
    return this.#links.set(id, new Link(() => this.#dial(id), onEnded)).get(id);
  }

  readonly accept = (connection: Connection): void => {
    if (this.network.isPaused) return connection.close();
    const cancel = connection.closeAfter(HANDSHAKE_TIMEOUT);
    this.#welcome(connection)
      .then((id) => (id === undefined ? connection.close() : this.#admit(id, connection)))
      .catch(() => connection.close())
      .finally(cancel);
  };

  /** Lets a second pass. */
  check(): void {
    this.#incoming.forEach((connection) => connection.check());
    for (const [id, link] of this.#links) {
      if (link.check() && !this.network.endpoints.has(id)) continue;
      link.close();
      this.#links.delete(id);
    }
  }

  disconnect(): void {
    [...this.#links.values(), ...this.#incoming.values()].forEach((it) => it.close());
    this.#links.clear();
  }

  close(): void {
    this.#isClosed = true;
    this.listener?.close();
    this.disconnect();
  }

  async #dial(id: string): Promise<Connection> {
    const [me, address] = [this.occupant.card(), this.network.addresses.get(id) ?? ''];
    const [connection, card] = await this.network.dial(me, address, 'messages');
    if (card.id === id && !isForeign(card, me) && !card.profile?.rival) return connection;
    connection.close();
    throw new HamokError('Refused', `${address} does not accept messages for ${id}`);
  }

  /** Replies to a hello. Returns the id of the visitor if it may send messages. */
  async #welcome(connection: Connection): Promise<string | undefined> {
    const frame = await connection.first();
    const otherVersion = replyToOtherVersion(frame);
    if (otherVersion) return void connection.send(otherVersion);
    const hello = decodeHello(frame);
    const { cluster } = this.network;
    if (hello.cluster !== cluster) {
      return void connection.send(encodeOtherCluster(cluster, hello.cluster));
    }
    const isOfOtherGroup = isForeign(hello.visitor, this.occupant.card());
    const rival = isOfOtherGroup ? undefined : await this.#findRival(hello);
    const me = this.occupant.card();
    if (me.profile && rival) me.profile.rival = describe(rival);
    connection.send(encodeWelcome(me));
    return hello.purpose === 'messages' && !isOfOtherGroup && !rival ? hello.visitor.id : undefined;
  }

  /**
   * Returns another process in the seat of a visitor. See `tokio/src/network/gate.rs`.
   *
   * The core takes any later run of a member for a restart, and ends the earlier one and its locks.
   * So the messages of a new process only reach it if the former process no longer replies.
   */
  async #findRival({ visitor, purpose }: Hello): Promise<Card | undefined> {
    const [me, { addresses }] = [this.occupant.card(), this.network];
    // In the first release, a node that searches for its group may not have its final id.
    const isAnonymous = !visitor.profile && purpose === 'search';
    if (purpose === 'probe' || isAnonymous || isSameProcess(visitor, me)) return undefined;
    this.occupant.onVisit?.(visitor);
    // Two processes that are starting compare their cards.
    if (visitor.id === me.id) return isRunning(me) || purpose === 'messages' ? me : undefined;
    // Another process may take the seat during a probe.
    for (let silent, holder; (holder = addresses.otherHolder(visitor)); silent = holder) {
      if (holder === silent) break;
      const other = await this.network.ask(me, holder, 'probe', PROBE_TIMEOUT).catch(() => {});
      const competes = other && hasSeatOf(other, visitor) && !isSameProcess(other, visitor);
      if (competes && isRunning(other) && !isForeign(other, me)) return other;
    }
    if (purpose === 'messages' || (isRunning(visitor) && isInGroupOf(visitor, me))) {
      addresses.learn(visitor);
    }
    return undefined;
  }

  #admit(id: string, connection: Connection): void {
    if (this.#isClosed || !connection.isOpen) return connection.close();
    const former = this.#incoming.get(id);
    this.#links.get(id)?.onVisit(former?.isOpen ?? false);
    former?.close();
    this.#incoming.set(id, connection);
    void connection.ended.then(() => {
      if (this.#incoming.get(id) === connection) this.#incoming.delete(id);
    });
    connection.receive((frame) => {
      // After a damaged length, no frame begins in its place. The core checks the rest.
      if (routeOf(frame)?.from !== id) return connection.close();
      this.#links.get(id)?.onReply();
      this.occupant.deliver(frame);
    });
  }
}

/** Returns the sender and the receiver of an envelope or a bundle. See `src/wire/encoding.rs`. */
export function routeOf(message: Buffer): { from: string; to: string } | undefined {
  const from = (message[5] ?? 0) & 1 ? 14 : 6;
  if (message.length < from + 32 || (message.readUInt8() & 127) !== 1) return undefined;
  const idAt = (offset: number) => String(message.readBigUInt64LE(offset));
  return { from: idAt(from), to: idAt(from + 24) };
}
