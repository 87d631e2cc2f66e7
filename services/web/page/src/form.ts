// A dialog that is made from a table of fields, and shows a rejection at the field that it names.

import { errorText, rejectedField } from './api';
import { make, type Child } from './dom';
import { typedDecimal, words } from './format';
import { button, note } from './parts';

export interface Field {
  /** As in the request. */
  name: string;
  label: string;
  /** A text if it is left out; a list if there are `options`. `checks` selects any number of them. */
  kind?: 'decimal' | 'integer' | 'time' | 'password' | 'checks';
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

export interface Form {
  title: string;
  about?: string;
  fields?: Field[];
  /** The text of the button; the title if it is left out. */
  submit?: string;
  isDangerous?: boolean;
  /** What it returns takes the place of the fields. Otherwise the dialog closes. */
  send: (values: Values) => Promise<Child[] | void>;
}

interface Control {
  element: HTMLElement;
  read: () => unknown;
}

const labelled = (option: string | readonly [string, string]) => (typeof option === 'string' ? [option, words(option)] : option);
const readAll = (fields: Field[], controls: Control[]): Values => Object.fromEntries(fields.map(({ name }, at) => [name, controls[at]?.read()]));

function single({ name, label, kind, options, value, isOptional, maxLength, convert }: Field): Control {
  const choices = options?.map(labelled).map(([value, text]) => make('option', { value }, text));
  const input = (choices ? make('select', { name }, ...choices) : make('input', { name, spellcheck: 'false', autocapitalize: 'off' })) as HTMLInputElement;
  if (kind === 'decimal') input.inputMode = 'decimal';
  if (kind === 'integer') Object.assign(input, { type: 'number', min: '0' });
  if (kind === 'time' || kind === 'password') input.type = kind === 'time' ? 'datetime-local' : kind;
  if (maxLength) input.maxLength = maxLength;
  if (value !== undefined && value !== null) input.value = String(value);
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

export function ask({ title, about, fields = [], submit = title, isDangerous, send }: Form) {
  const controls = fields.map((field) => (field.columns ? rows : field.kind === 'checks' ? checks : single)(field));
  const groups = fields.map(({ hint }, at) => make('div', { class: 'group' }, controls[at]?.element, hint ? note(hint) : undefined));
  const answer = make('p', { id: 'form-error', class: 'answer bad', role: 'alert' });
  const [heading, close] = [make('h2', { id: 'form-title' }, title), button('Close', () => dialog.close())];
  close.className = 'second';
  const confirm = make('button', { type: 'submit', class: 'main' }, submit) as HTMLButtonElement;
  const buttons = make('div', { class: 'buttons' }, close, confirm);
  const form = make('form', { autocomplete: 'off', 'data-side': isDangerous ? 'sell' : 'buy' }, heading, about && note(about), ...groups, buttons);
  const dialog = make('dialog', { class: 'form', 'aria-labelledby': 'form-title' }, form) as HTMLDialogElement;
  let isSending = false;

  function reject(error: unknown) {
    const named = rejectedField(error);
    const own = fields.findIndex(({ name }) => name === named);
    const group = groups[own >= 0 ? own : fields.findIndex(({ columns }) => columns?.some(({ name }) => name === named))];
    answer.textContent = errorText(error);
    if (!group) return buttons.before(answer);
    group.append(answer);
    const input = group.querySelector<HTMLElement>(`[name="${CSS.escape(named ?? '')}"]`) ?? group.querySelector('input');
    input?.setAttribute('aria-invalid', 'true');
    input?.setAttribute('aria-errormessage', answer.id);
    input?.focus();
  }

  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    if (isSending) return;
    answer.remove();
    for (const input of form.querySelectorAll('[aria-invalid]')) input.removeAttribute('aria-invalid');
    isSending = confirm.disabled = true;
    try {
      const result = await send(readAll(fields, controls));
      if (!result) return dialog.close();
      form.replaceChildren(heading, ...result.filter((child) => child !== undefined), close);
      close.focus();
    } catch (error) {
      reject(error);
    } finally {
      isSending = confirm.disabled = false;
      // A secret or a rejection must be seen even if the dialog was closed meanwhile.
      if (!dialog.isConnected && (form.contains(answer) || !form.contains(confirm))) show();
    }
  });
  dialog.addEventListener('close', () => dialog.remove());
  const show = () => document.body.appendChild(dialog).showModal();
  show();
}

/** A token or a password that the exchange shows once. */
export const secret = (what: string, text: string): Child[] => [
  note(`Copy the ${what} now: it is stored nowhere, and is not shown again.`),
  make('code', { class: 'secret' }, text),
];
