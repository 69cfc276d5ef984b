// One row for each node: its role, its log, its map and its buttons.

import { type LogEntry, inspectLog } from 'hamok';
import { element, find, nameOf, roleOf, setText } from './dom.js';
import type { Server } from './program.js';

/** The number of entries that a row shows. All rows show the same indexes. */
const CELLS = 14;

export class Row {
  readonly #server: Server;
  readonly #root: HTMLElement;
  #content: Uint8Array | undefined;
  #entries: LogEntry[] = [];
  #shownLog = '';

  constructor(server: Server, write: () => void, report: (text: string) => void) {
    const name = nameOf(server.id);
    const template = find<HTMLTemplateElement>('#row').content.firstElementChild!;
    this.#server = server;
    this.#root = find('#rows').appendChild(template.cloneNode(true) as HTMLElement);
    this.#root.setAttribute('aria-label', `Node ${name}`);
    setText(find('.name', this.#root), name);
    const on = (button: string, action: () => void) =>
      find(button, this.#root).addEventListener('click', action);
    on('.write', write);
    on('.kill', () => {
      report(`You ${server.state === 'killed' ? 'restarted' : 'killed'} ${name}.`);
      if (server.state === 'killed') server.restart();
      else server.kill();
    });
    on('.pause', () => {
      report(`You ${server.state === 'paused' ? 'resumed' : 'paused'} ${name}.`);
      if (server.state === 'paused') server.resume();
      else server.pause();
    });
    on('.delay', () => {
      server.isSlow = !server.isSlow;
      report(`The messages of ${name} are ${server.isSlow ? 'slow' : 'fast again'}.`);
    });
  }

  /** The last index on the disk. */
  get lastIndex(): number {
    const { content } = this.#server.disk;
    if (content !== this.#content) [this.#content, this.#entries] = [content, inspectLog(content!)];
    return this.#entries.at(-1)?.index ?? 0;
  }

  update(lastIndex: number): void {
    const { state, isSlow, hamok } = this.#server;
    const { term, commitIndex } = hamok.status;
    const part = <E extends HTMLElement>(selector: string) => find<E>(selector, this.#root);
    this.#root.dataset['role'] = roleOf(this.#server);
    setText(part('.role'), roleOf(this.#server));
    setText(part('.term'), `term ${term}`);
    setText(part('.kill'), state === 'killed' ? 'Restart' : 'Kill');
    setText(part('.pause'), state === 'paused' ? 'Resume' : 'Pause');
    part('.delay').setAttribute('aria-pressed', `${isSlow}`);
    part<HTMLButtonElement>('.pause').disabled = state === 'killed';
    part<HTMLButtonElement>('.write').disabled = state !== 'running';
    this.#updateLog(part('.log'), Math.max(1, lastIndex - CELLS + 1), commitIndex);
    this.#updateMap(part('.map'), state === 'killed' ? [] : [...this.#server.map]);
  }

  #updateLog(log: HTMLElement, first: number, commitIndex: number): void {
    const shown = this.#entries.filter(({ index }) => index >= first);
    const description = JSON.stringify([first, commitIndex, shown]);
    if (description === this.#shownLog) return;
    this.#shownLog = description;
    log.setAttribute('aria-label', `log up to ${this.lastIndex}, committed up to ${commitIndex}`);
    const cells = shown.map(({ index, term, kind }) => {
      const status = index <= commitIndex ? 'committed' : 'pending';
      const cell = element('span', `entry term-${term % 5} ${kind} ${status}`, `${index}`);
      cell.title = `Entry ${index}, term ${term}: ${KINDS[kind]}, ${status}`;
      cell.style.gridColumn = `${index - first + 1}`;
      return cell;
    });
    log.replaceChildren(...cells);
  }

  /** A new chip flashes, so those with the same text stay. */
  #updateMap(map: HTMLElement, entries: [string, string][]): void {
    while (map.children.length > entries.length) map.lastElementChild!.remove();
    entries.forEach(([key, value], i) => {
      const [text, old] = [`${key}: ${value}`, map.children[i]];
      if (old?.textContent === text) return;
      if (old) old.replaceWith(element('span', 'chip', text));
      else map.append(element('span', 'chip', text));
    });
  }
}

const KINDS = { call: 'a write', members: 'a change of the members', internal: 'housekeeping' };
