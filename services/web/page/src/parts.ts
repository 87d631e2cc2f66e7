// Panels, tables and buttons for views that are drawn whole from their data, and `patch`, which puts them on the page.

import { make, type Child } from './dom';
import { clock, dateTime, day, isToday } from './format';

/** `label` tells screen readers which row the button is for. */
export function button(text: string, onClick: () => void, label?: string): HTMLElement {
  const element = make('button', { type: 'button', ...(label && { 'aria-label': `${text} ${label}` }) }, text);
  element.onclick = onClick;
  return element;
}

export const actions = (...buttons: Child[]) => make('div', { class: 'actions' }, ...buttons);

export const note = (text: string) => make('p', { class: 'note' }, text);

export const badge = (text: string, kind: 'good' | 'warning' | 'bad' | 'plain') => make('span', { class: 'badge', 'data-kind': kind }, text);

export const lines = (texts: Child[]) => make('div', {}, ...texts.map((text) => make('div', {}, text)));

/** Names with their values. */
export const facts = (all: [string, Child][]) => make('dl', { class: 'sums' }, ...all.flatMap(([name, value]) => [make('dt', {}, name), make('dd', {}, value)]));

/** For narrow columns: the time of day, with the day unless that is today. Its title has the year and the time zone. */
export const shortTime = (time: number) => make('time', { title: dateTime(time) }, isToday(time) ? clock(time) : `${day(time)} ${clock(time)}`);

export const panel = (title: string, buttons: Child[], ...content: Child[]) =>
  make('section', { class: 'panel', 'aria-label': title }, make('div', { class: 'head' }, make('h2', {}, title), actions(...buttons)), ...content);

/** A title that begins with `>` is that of a column of numbers, and an empty one that of buttons. Phones show each row as a card. */
export function table(titles: string[], rows: Child[][], ifEmpty: string): HTMLElement {
  if (rows.length === 0) return note(ifEmpty);
  const columns = titles.map((title) => ({ class: title.startsWith('>') ? 'number' : '', 'data-title': title.replace(/^>/, '') }));
  const head = columns.map((column) => make('th', column, column['data-title'] || make('span', { class: 'hidden' }, 'Actions')));
  const body = rows.map((cells) => make('tr', {}, ...cells.map((cell, at) => make('td', columns[at], cell || undefined))));
  return make('table', {}, make('thead', {}, make('tr', {}, ...head)), make('tbody', {}, ...body));
}

/** Each node as it was drawn, without its children. Others, such as password managers, add attributes to the node on the page. */
const drawn = new WeakMap<Node, Node>();

function remember(node: Node): Node {
  drawn.set(node, node.cloneNode());
  node.childNodes.forEach(remember);
  return node;
}

const isSame = (there: Node, wanted: Node | undefined) => !!wanted && wanted.cloneNode().isEqualNode(drawn.get(there) ?? null);

/** Gives the labelled child that has the focus its new position by removing or adding others, since a node that is moved loses the focus. */
function alignFocus(parent: Element, wanted: Node[]) {
  const focused = [...parent.children].find((child) => child.hasAttribute('aria-label') && child.contains(document.activeElement));
  if (!focused) return;
  const children = [...parent.childNodes];
  const [from, to] = [children.indexOf(focused), wanted.findIndex((node) => isSame(focused, node))];
  if (to < 0 || isSame(focused, wanted[from])) return;
  for (const surplus of children.slice(to, from)) surplus.remove();
  focused.before(...wanted.slice(from, to).map(() => ''));
}

/** Changes only what differs, so that a refresh loses no click, focus, selection or typed text. */
export function patch(parent: Element, wanted: Node[]) {
  alignFocus(parent, wanted);
  wanted.forEach((node, at) => {
    const there = parent.childNodes[at];
    if (!there) {
      parent.append(remember(node));
    } else if (!isSame(there, node)) {
      there.replaceWith(remember(node));
    } else if (there instanceof HTMLElement && node instanceof HTMLElement) {
      there.onclick = node.onclick;
      patch(there, [...node.childNodes]);
    }
  });
  for (const rest of [...parent.childNodes].slice(wanted.length)) rest.remove();
}

/** Milliseconds between two refreshes of a view. */
const REFRESH_AFTER = 2_000;

/** Draws a view regularly while the tab is visible. Returns the function that draws it at once; an older result is then dropped. */
export function keepDrawn(parent: Element, view: () => Promise<Node[]>): () => Promise<void> {
  let [latest, pending] = [0, 0];
  const draw = async () => {
    const own = ++latest;
    pending += 1;
    const nodes = await view().finally(() => (pending -= 1));
    if (own === latest) patch(parent, nodes);
  };
  setInterval(() => pending > 0 || document.hidden || void draw(), REFRESH_AFTER);
  return draw;
}
