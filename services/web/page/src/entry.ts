// What all forms share: checking what was typed, and showing the answer in the form's own words.

import { errorText, Rejected } from './api';
import { ambiguity } from './format';

/** An entry that the page rejects by itself. Like the API's texts, the message begins with the field's name. */
export class FieldError extends Error {
  constructor(
    readonly field: string,
    problem: string,
  ) {
    super(`${field} ${problem}.`);
  }
}

type Input = HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement;

const inputsOf = (form: HTMLFormElement) => [...form.querySelectorAll<Input>('input, select, textarea')];

/** The text before a field, which may be in an element of its own. */
export function labelOf(input: Input): string {
  const label = input.closest('label.field')?.firstChild ?? input.closest('fieldset')?.querySelector('legend');
  return label?.textContent?.replace(' (optional)', '') ?? input.name;
}

/** Puts a value of the exchange into a field. It has the API's notation in every region, so it is not ambiguous. */
export function prefill(input: HTMLInputElement, value: string) {
  input.defaultValue = input.value = value;
}

/** The error for the first typed number whose separator can be read in two ways. */
export function ambiguousEntry(form: HTMLFormElement): FieldError | undefined {
  for (const input of form.querySelectorAll<HTMLInputElement>('[inputmode=decimal]:enabled')) {
    const problem = input.value === input.defaultValue ? undefined : ambiguity(input.value);
    if (problem) return new FieldError(input.name, problem);
  }
  return undefined;
}

/** The field that an error names. */
export function faultyField(form: HTMLFormElement, error: unknown): Input | undefined {
  const named = error instanceof Rejected ? error.problem.field : error instanceof FieldError ? error.field : undefined;
  return inputsOf(form).find(({ name }) => name === named);
}

/** An error's text, with the form's labels in place of the API's names of its fields. */
export function inFormWords(form: HTMLFormElement, error: unknown): string {
  const faulty = faultyField(form, error);
  let text = errorText(error);
  const quoted = (input: Input) => `“${labelOf(input)}”`;
  if (faulty && text.toLowerCase().startsWith(`${faulty.name.toLowerCase()} `)) text = quoted(faulty) + text.slice(faulty.name.length);
  // Elsewhere in a sentence, a name such as `price` may be an ordinary word.
  const technical = new Map(inputsOf(form).filter(({ name }) => /[A-Z_]/.test(name)).map((input) => [input.name.toLowerCase(), quoted(input)]));
  return text.replace(/\w+/g, (word) => technical.get(word.toLowerCase()) ?? word);
}

export function clearFaults(form: HTMLFormElement) {
  for (const input of form.querySelectorAll('[aria-invalid]')) input.removeAttribute('aria-invalid');
}

/** The request whose outcome each answer waits for. */
const awaited = new WeakMap<HTMLElement, object>();

/** Empties an answer, and drops the outcome that it waits for. */
export function clearAnswer(answer: HTMLElement) {
  awaited.delete(answer);
  answer.className = 'answer';
  answer.textContent = '';
}

/** Shows in `answer` that a request is sent, and then its result or its rejection. Returns whether it has succeeded. */
export async function showOutcome(answer: HTMLElement, send: () => Promise<string>): Promise<boolean> {
  const [form, own] = [answer.closest('form'), {}];
  const show = (kind: string, text: string) => {
    if (awaited.get(answer) !== own) return;
    answer.className = `answer ${kind}`.trim();
    answer.textContent = text;
  };
  awaited.set(answer, own);
  show('', 'Sending…');
  try {
    if (form) clearFaults(form);
    const ambiguous = form && ambiguousEntry(form);
    if (ambiguous) throw ambiguous;
    show('good', await send());
    return true;
  } catch (error) {
    show('bad', form ? inFormWords(form, error) : errorText(error));
    if (form) faultyField(form, error)?.setAttribute('aria-invalid', 'true');
    return false;
  }
}

/** Empties a field whose request has succeeded, so that pressing the button again sends nothing. The user may have begun the next entry meanwhile. */
export function clearUnlessChanged(field: HTMLInputElement, sent: string) {
  if (field.value === sent) field.value = '';
}

/**
 * Drops the second click of a double click on a button that sends something. By then the place under the pointer can hold another
 * button, such as the confirmation of a review or Cancel of the next order.
 */
export function ignoreDoubleClicks() {
  const drop = (event: MouseEvent) => {
    if (event.detail < 2 || !(event.target instanceof Element) || !event.target.closest('[type=submit], [data-sends]')) return;
    event.preventDefault();
    event.stopPropagation();
  };
  document.addEventListener('click', drop, { capture: true });
}
