// The fields of a dialog, made from a table.

import { make } from './dom';
import { labelOf, prefill } from './entry';
import { timeZone, typedDecimal, words } from './format';
import { button, note } from './parts';

export interface Field {
  /** As in the request. */
  name: string;
  label: string;
  /** A text if it is left out; a list if there are `options`. `checks` selects any number of them. */
  kind?: 'decimal' | 'integer' | 'time' | 'password' | 'checks' | 'paragraphs';
  /** Values of the API, which are shown in words unless a label is given. */
  options?: (string | readonly [string, string])[];
  /** Makes it a list of rows with these fields. Empty rows are not sent. */
  columns?: Field[];
  value?: string | number | null | string[] | object[];
  hint?: string;
  /** It is not sent if it is empty. */
  isOptional?: boolean;
  maxLength?: number;
  /** From what is typed to what is sent. */
  convert?: (text: string) => unknown;
}

export type Values = Record<string, unknown>;

interface Control {
  element: HTMLElement;
  read: () => unknown;
}

const labelled = (option: string | readonly [string, string]) => (typeof option === 'string' ? [option, words(option)] : option);
const readAll = (fields: Field[], controls: Control[]): Values => Object.fromEntries(fields.map(({ name }, at) => [name, controls[at]?.read()]));

function single({ name, label, kind, options, value, isOptional, maxLength, convert }: Field): Control {
  const choices = options?.map(labelled).map(([value, text]) => make('option', { value }, text));
  const line = make('input', { name, spellcheck: 'false', autocapitalize: 'off' });
  const input = (choices ? make('select', { name }, ...choices) : kind === 'paragraphs' ? make('textarea', { name, rows: '4' }) : line) as HTMLInputElement;
  if (kind === 'decimal') input.inputMode = 'decimal';
  if (kind === 'integer') Object.assign(input, { type: 'number', min: '0' });
  if (kind === 'time' || kind === 'password') input.type = kind === 'time' ? 'datetime-local' : kind;
  if (maxLength) input.maxLength = maxLength;
  if (value !== undefined && value !== null) prefill(input, String(value));
  input.required = !isOptional;
  const read = () => {
    const text = input.value.trim();
    if (!text) return undefined;
    if (convert) return convert(text);
    if (kind === 'time') return new Date(text).getTime();
    return kind === 'integer' ? Number(text) : kind === 'decimal' ? typedDecimal(text) : text;
  };
  return { element: make('label', { class: 'field' }, label, input), read };
}

function checks({ name, label, options = [], value }: Field): Control {
  const boxes = options.map(labelled).map(([option, text]) => {
    const input = make('input', { type: 'checkbox', name, value: option }) as HTMLInputElement;
    input.checked = Array.isArray(value) && value.some((checked) => checked === option);
    return make('label', { class: 'check' }, input, make('span', {}, text));
  });
  const element = make('fieldset', {}, make('legend', {}, label), make('div', { class: 'checks' }, ...boxes));
  const read = () => [...element.querySelectorAll<HTMLInputElement>(':checked')].map((input) => input.value);
  return { element, read: () => (read().length > 0 ? read() : undefined) };
}

function rows({ label, columns = [], value }: Field): Control {
  const all: Control[][] = [];
  const list = make('div', { class: 'field-rows' });
  const add = (values: Values = {}) => {
    const controls = columns.map((column) => single({ ...column, isOptional: true, value: values[column.name] as string | undefined }));
    all.push(controls);
    list.append(make('div', { class: 'fields' }, ...controls.map(({ element }) => element)));
  };
  for (const values of Array.isArray(value) ? value : [{}]) add(values as Values);
  const read = () => all.map((controls) => readAll(columns, controls)).filter((row) => Object.values(row).some((cell) => cell !== undefined));
  const element = make('fieldset', {}, make('legend', {}, label), list, make('div', { class: 'actions' }, button('Add a row', () => add(), `to ${label}`)));
  return { element, read: () => (read().length > 0 ? read() : undefined) };
}

/** The elements of these fields, each with its hint, and the function that reads their values. */
export function makeFields(fields: Field[]): { groups: HTMLElement[]; read: () => Values } {
  const controls = fields.map((field) => (field.columns ? rows : field.kind === 'checks' ? checks : single)(field));
  const groups = fields.map(({ hint, kind }, at) => {
    const about = [hint, kind === 'time' && `In your time zone, now ${timeZone()}.`].filter(Boolean).join(' ');
    return make('div', { class: 'group' }, controls[at]?.element, about ? note(about) : undefined);
  });
  return { groups, read: () => readAll(fields, controls) };
}

/** What the user has entered, as labels and texts. */
export function entries(form: HTMLFormElement): [string, string][] {
  return [...form.querySelectorAll<HTMLInputElement>('input, select, textarea')].flatMap((input): [string, string][] => {
    const isBox = input.type === 'checkbox';
    if (isBox ? !input.checked : !input.value.trim()) return [];
    return [[labelOf(input), input instanceof HTMLSelectElement ? (input.selectedOptions[0]?.text ?? '') : input.value]];
  });
}
