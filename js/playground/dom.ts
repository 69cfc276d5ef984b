import type { Server } from './program.js';

export function find<E extends Element = HTMLElement>(
  selector: string,
  within: ParentNode = document,
): E {
  return within.querySelector<E>(selector)!;
}

export function element(tag: string, className: string, text = ''): HTMLElement {
  return Object.assign(document.createElement(tag), { className, textContent: text });
}

/** Leaves equal text alone, so that screen readers do not announce it again. */
export function setText(target: Element, text: string): void {
  if (target.textContent !== text) target.textContent = text;
}

export const nameOf = (id: string): string => 'ABCDE'[Number(id) - 1]!;

/** Returns the role of a server, or why it has none. */
export const roleOf = (server: Server): string =>
  server.state === 'running' ? server.hamok.state : server.state;
