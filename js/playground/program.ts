import { Hamok, type HamokMap, type HamokStorage } from 'hamok';

const IDS = ['1', '2', '3', '4', '5'];
/** Much slower than usual, so that you can follow the messages. */
const TIMES = { heartbeatInMs: 700, electionTimeoutInMs: 2000, lockTimeoutInMs: 20_000 };

/** A file in memory. It outlasts a node that is killed. */
class Disk implements HamokStorage {
  content: Uint8Array | undefined;

  load() {
    return this.content;
  }

  async write(bytes: Uint8Array, replace: boolean) {
    this.content = replace ? bytes : new Uint8Array([...this.content!, ...bytes]);
  }
}

export class Server {
  readonly disk = new Disk();
  hamok!: Hamok;
  map!: HamokMap<string, string>;
  state: 'running' | 'paused' | 'killed' = 'killed';
  isSlow = false;

  constructor(
    readonly id: string,
    readonly network: Network,
  ) {
    this.restart();
  }

  /** Starts a new node, which continues from the disk. */
  restart() {
    this.hamok = new Hamok({ peerId: this.id, storage: this.disk, maxLogBytes: 8192, ...TIMES });
    this.hamok.on('message', (message, to) => this.network.send(this, to, message));
    for (const id of IDS) this.hamok.addRemotePeerId(id);
    this.map = this.hamok.createMap({ mapId: 'playground', requestTimeoutInMs: 8000 });
    this.resume();
  }

  /** Any node can write. The promise resolves once a majority has stored the change. */
  async write(key: string, value: string) {
    await this.map.set(key, value);
  }

  kill() {
    this.hamok.stop();
    this.state = 'killed';
  }

  pause() {
    this.hamok.stop();
    this.state = 'paused';
  }

  resume() {
    this.hamok.start();
    this.state = 'running';
  }
}

/** Hamok has no network. This one delays messages, and drops them on cut links. */
export class Network {
  readonly servers = IDS.map((id) => new Server(id, this));
  readonly cutLinks = new Set<string>();
  onSend = (_from: Server, _to: Server, _delay: number) => {};

  send(from: Server, id: string, message: Uint8Array) {
    const to = this.servers.find((server) => server.id === id)!;
    if (this.cutLinks.has(linkBetween(from, to))) return;
    const delay = from.isSlow || to.isSlow ? 900 : 150;
    setTimeout(() => to.hamok.accept(message), delay);
    this.onSend(from, to, delay);
  }
}

export const linkBetween = (a: Server, b: Server) => [a.id, b.id].sort().join('-');
