// Helpers for the DOM, in place of a framework.

export function find<E extends Element = HTMLElement>(selector: string): E {
  const found = document.querySelector<E>(selector);
  if (!found) throw new Error(`the page has no ${selector}`);
  return found;
}

export type Child = Node | string | undefined;

/** Children that are texts become text nodes, so markup in them has no effect. */
export function make(tag: string, attributes: Record<string, string> = {}, ...children: Child[]): HTMLElement {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.filter((child) => child !== undefined));
  return element;
}

/** Combines all calls within a frame into one call before it is drawn. */
export function oncePerFrame(draw: () => void): () => void {
  let due = false;
  return () => {
    if (due) return;
    due = true;
    requestAnimationFrame(() => {
      due = false;
      draw();
    });
  };
}

/** A group of buttons of which one is pressed, each with its value and name. Returns the function that presses one. */
export function choices<V extends string>(group: Element, names: (readonly [V, string])[], onChoice: (value: V) => void): (value: V) => void {
  const press = (value: V) => {
    for (const button of group.children) button.setAttribute('aria-pressed', String((button as HTMLElement).dataset.value === value));
  };
  group.replaceChildren(
    ...names.map(([value, name]) => {
      const button = make('button', { type: 'button', 'data-value': value, 'aria-pressed': 'false' }, name);
      button.addEventListener('click', () => {
        press(value);
        onChoice(value);
      });
      return button;
    }),
  );
  return press;
}

/** The rows of a list. An unchanged row stays the same element, so that a click on it is not lost when others change. */
export class Rows<T> {
  private rows = new Map<string, { text: string; row: Element }>();

  constructor(
    private readonly list: Element,
    private readonly keyOf: (item: T) => string,
    private readonly makeRow: (item: T) => Element,
  ) {}

  show(items: T[]) {
    const rows = new Map<string, { text: string; row: Element }>();
    for (const item of items) {
      const [key, text] = [this.keyOf(item), JSON.stringify(item)];
      const known = this.rows.get(key);
      rows.set(key, known?.text === text ? known : { text, row: this.makeRow(item) });
    }
    this.rows = rows;
    const wanted = [...rows.values()].map(({ row }) => row);
    const kept = new Set(wanted);
    // Iterate over a copy: `children` is live, so removing a row would skip the next one.
    for (const row of Array.from(this.list.children)) if (!kept.has(row)) row.remove();
    wanted.forEach((row, at) => {
      const there = this.list.children[at];
      if (there !== row) this.list.insertBefore(row, there ?? null);
    });
  }
}
