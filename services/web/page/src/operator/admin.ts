// Requests to the administration API, and the dialog in which an operator gives an instruction.

import { request, sentence } from '../api';
import { find, make, type Child } from '../dom';
import { ask, secret, type Field, type Form, type Values } from '../form';
import { button } from '../parts';
import { send as sendSigned, type Unsigned } from './signing';

/** A request that changes something comes back to be signed. Only that first answer has its secret. */
export async function admin<T>(method: string, path: string, body?: object): Promise<T> {
  const answer = await request<T & { unsigned?: Unsigned; unsignedParts?: Unsigned[]; secret?: string }>(method, `/admin/v1/${path}`, body);
  for (const part of answer.unsignedParts ?? []) await sendSigned(part);
  return answer.unsigned ? { secret: answer.secret, ...(await sendSigned<T>(answer.unsigned)) } : answer;
}

export interface Outcome {
  status: 'done' | 'repeated' | 'needsApproval' | 'accepted';
  summary: string;
  participant?: number;
  secret?: string;
}

const STAGES = {
  done: 'Done',
  repeated: 'Done before, and not repeated',
  needsApproval: 'Waits for a second operator',
  accepted: 'Accepted; the audit trail shows the result',
};

/** Shows what became of an instruction, and has the view refreshed. */
export function announce(text: string) {
  find('#outcome').textContent = text;
  dispatchEvent(new Event('instructed'));
}

export const outcomeText = ({ status, summary }: Outcome) => sentence(summary ? `${STAGES[status]}: ${summary}` : STAGES[status]);

export interface Instruction extends Omit<Form, 'send'> {
  path: string;
  /** What is sent besides the fields, or a function from their values to the body. */
  body?: Values | ((values: Values) => Values);
  /** What the secret of the answer is; a token if this is left out. */
  secretName?: string;
  onDone?: (outcome: Outcome) => void;
}

const REASON: Field = { name: 'reason', label: 'Reason', maxLength: 32, hint: 'For the audit trail: up to 32 ASCII characters.' };

export function instruct({ path, body, secretName = 'token', onDone, fields = [], ...form }: Instruction) {
  const send = async (values: Values): Promise<Child[] | void> => {
    const outcome = await admin<Outcome>('POST', path, typeof body === 'function' ? body(values) : { ...body, ...values });
    onDone?.(outcome);
    announce(outcomeText(outcome));
    if (outcome.secret) return [make('p', {}, outcomeText(outcome)), ...secret(secretName, outcome.secret)];
  };
  ask({ ...form, fields: [...fields, REASON], send });
}

/** A button that opens the dialog. Its title is the button's text and the subject, unless one is given. */
export const action = (text: string, subject: string | undefined, instruction: Omit<Instruction, 'title'> & { title?: string }) =>
  button(text, () => instruct({ title: subject ? `${text} ${subject}` : text, submit: text, ...instruction }), subject);

/** The links below a list that has pages. `query` is that of the view, whose `before` selects the page. */
export function pages(view: string, query: URLSearchParams, next: string | null | undefined): HTMLElement {
  const link = (text: string, before?: string) => {
    const target = new URLSearchParams(query);
    if (before) target.set('before', before);
    else target.delete('before');
    return make('a', { href: `#${view}?${target}` }, text);
  };
  return make('p', { class: 'pages' }, query.has('before') ? link('Newest') : undefined, next ? link('Older', next) : undefined);
}
