// The picture of the nodes, their links and their messages.

import { find, nameOf, roleOf, setText } from './dom.js';
import { type Network, type Server, linkBetween } from './program.js';

const RADIUS = 148;

function position(server: Server): { x: number; y: number } {
  const angle = ((Number(server.id) - 1) * 2 * Math.PI) / 5;
  return { x: RADIUS * Math.sin(angle), y: -RADIUS * Math.cos(angle) };
}

function shape(
  parent: Element,
  tag: string,
  attributes: Record<string, string | number>,
): SVGElement {
  const created = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) created.setAttribute(name, `${value}`);
  return parent.appendChild(created);
}

function toggle(parent: Element, className: string, label: string, action: () => void): SVGElement {
  const group = shape(parent, 'g', {
    class: className,
    role: 'button',
    tabindex: 0,
    'aria-label': label,
  });
  group.addEventListener('click', action);
  group.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    action();
  });
  return group;
}

/** Draws the graph, and returns a function that updates it. */
export function drawGraph(network: Network, report: (text: string) => void): () => void {
  const { servers, cutLinks } = network;
  const cut = (links: string[], subject: string) => {
    const repairs = links.every((link) => cutLinks.has(link));
    for (const link of links) cutLinks[repairs ? 'delete' : 'add'](link);
    report(`You ${repairs ? 'repaired' : 'cut'} ${subject}.`);
  };
  const pairs = servers.flatMap((a, i) => servers.slice(i + 1).map((b) => [a, b] as const));
  const links = pairs.map(([a, b]) => {
    const [link, from, to] = [linkBetween(a, b), position(a), position(b)];
    const subject = `the link between ${nameOf(a.id)} and ${nameOf(b.id)}`;
    const group = toggle(find('#links'), 'link', `Cut ${subject}`, () => cut([link], subject));
    const ends = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
    shape(group, 'line', { class: 'target', ...ends });
    shape(group, 'line', { class: 'wire', ...ends });
    const [x, y] = [(from.x + to.x) / 2, (from.y + to.y) / 2];
    shape(group, 'path', { class: 'cross', d: `M${x - 6} ${y - 6}l12 12m0 -12l-12 12` });
    return () => group.setAttribute('aria-pressed', `${cutLinks.has(link)}`);
  });
  const nodes = servers.map((server) => {
    const own = servers.filter((other) => other !== server).map((it) => linkBetween(server, it));
    const subject = `all links of ${nameOf(server.id)}`;
    const group = toggle(find('#circles'), 'node', `Cut ${subject}`, () => cut(own, subject));
    const { x, y } = position(server);
    shape(group, 'circle', { cx: x, cy: y, r: 37 });
    shape(group, 'text', { class: 'name', x, y: y + 1 }).textContent = nameOf(server.id);
    const role = shape(group, 'text', { class: 'role', x, y: y + 17 });
    return () => {
      group.dataset['role'] = roleOf(server);
      group.setAttribute('aria-pressed', `${own.every((link) => cutLinks.has(link))}`);
      setText(role, roleOf(server));
    };
  });
  network.onSend = drawMessage;
  return () => [...links, ...nodes].forEach((update) => update());
}

function drawMessage(from: Server, to: Server, duration: number): void {
  if (document.hidden || matchMedia('(prefers-reduced-motion: reduce)').matches) return;
  const dot = shape(find('#messages'), 'circle', { r: 4.5 });
  const transform = [from, to].map(position).map(({ x, y }) => `translate(${x}px, ${y}px)`);
  dot.animate({ transform }, { duration }).onfinish = () => dot.remove();
}
