// Requests to the administration API, and the dialog in which an operator gives an instruction.

import { hasStatus, request, sentence } from '../api';
import { find, make, type Child } from '../dom';
import type { Field, Values } from '../fields';
import { ask, secret, type Entered, type Form, type Sending } from '../form';
import { withLocalTimes } from '../format';
import { button, note } from '../parts';
import { EARLIER, Submission } from '../unresolved';
import { may, type Path } from './permissions';
import { isSigning, renewSession, send as sendSigned, type Unsigned } from './signing';

/** A session ends when its web node restarts. The page still has the key, so it signs in again by itself. */
export async function admin<T>(method: string, path: string, body?: object, timeout?: number): Promise<T> {
  const send = () => request<T>(method, `/admin/v1/${path}`, body, timeout);
  return send().catch(async (error: unknown) => {
    if (!hasStatus(error, 401) || !isSigning()) throw error;
    await renewSession();
    return send();
  });
}

export interface Outcome {
  status: 'done' | 'repeated' | 'needsApproval' | 'accepted';
  summary: string;
  participant?: number;
  secret?: string;
  /** A secret was made, but the page has been loaded again since. */
  isSecretLost?: boolean;
}

/** An instruction that the web node has prepared for the operator's signature. */
interface Prepared {
  parts: Unsigned[];
  last: Unsigned;
  hasSecret: boolean;
}

/** By the id of their attempt. Secrets stay in memory, because browsers write the tab's storage to disk. */
const secrets = new Map<string, string>();

async function sendPrepared(id: string, { parts, last, hasSecret }: Prepared): Promise<Outcome> {
  for (const part of parts) await sendSigned(part);
  const [outcome, known] = [await sendSigned<Outcome>(last), secrets.get(id)];
  secrets.delete(id);
  return { ...outcome, secret: known, isSecretLost: hasSecret && !known };
}

/**
 * Has an instruction prepared, signs it and sends it. The supervisors execute an instruction only once, so a repetition sends the same
 * one again instead of having another prepared.
 */
export async function give(method: string, path: string, body: object | undefined, { id, prepared, keep }: Sending): Promise<Outcome> {
  if (prepared) {
    try {
      return await sendPrepared(id, prepared as Prepared);
    } catch (error) {
      // The supervisors have never accepted it, and it has expired meanwhile.
      if (!hasStatus(error, 403)) throw error;
    }
  }
  const answer = await admin<Outcome & { unsigned?: Unsigned; unsignedParts?: Unsigned[] }>(method, path, body);
  if (!answer.unsigned) return answer;
  if (answer.secret) secrets.set(id, answer.secret);
  const fresh: Prepared = { parts: answer.unsignedParts ?? [], last: answer.unsigned, hasSecret: answer.secret !== undefined };
  keep(fresh);
  return sendPrepared(id, fresh);
}

/** An instruction's rejection is its outcome, also when it answers a repetition. */
export const submissionOf = (name: string) => new Submission<Entered>(name, [400, 403, 404, 409, 422]);

const STAGES = {
  done: 'Done',
  repeated: 'Done before, and not repeated',
  needsApproval: 'Waits for a second operator',
  accepted: 'Accepted; the audit trail shows the result',
};

/** Shows what became of an instruction until the operator leaves the view, and has the view refreshed. */
export function announce(text: string) {
  Object.assign(find('#outcome'), { textContent: text }).dataset.view = location.hash;
  dispatchEvent(new Event('instructed'));
}

export function outcomeText({ status, summary }: Outcome, isRepeated: boolean): string {
  const text = sentence(summary ? `${STAGES[status]}: ${withLocalTimes(summary)}` : STAGES[status]);
  return isRepeated ? `${text} ${EARLIER}` : text;
}

export interface Instruction extends Omit<Form, 'send' | 'once'> {
  path: Path;
  /** What is sent besides the fields, or a function from their values and the form's id to the body. */
  body?: Values | ((values: Values, id: string) => Values);
  /** What the secret of the answer is; a token if this is left out. */
  secretName?: string;
  onDone?: (outcome: Outcome) => void;
}

const REASON: Field = { name: 'reason', label: 'Reason', maxLength: 32, hint: 'For the audit trail: up to 32 ASCII characters.' };

export function instruct({ path, body, secretName = 'token', onDone, fields = [], ...form }: Instruction) {
  const send: Form['send'] = async (values, sending): Promise<Child[] | void> => {
    const outcome = await give('POST', path, typeof body === 'function' ? body(values, sending.id) : { ...body, ...values }, sending);
    const text = outcomeText(outcome, sending.isRepeated);
    onDone?.(outcome);
    announce(text);
    if (outcome.secret) return [make('p', {}, text), ...secret(secretName, outcome.secret)];
    if (outcome.isSecretLost) return [make('p', {}, text), note(`Its ${secretName} was lost when this page was loaded again: replace it with a new one.`)];
  };
  // In a cluster without operators the web node executes each request at once, and recognizes only a movement again, by its id.
  const once = isSigning() || path === 'movements' ? submissionOf(`${path} ${form.title} ${JSON.stringify(body) ?? ''}`) : undefined;
  ask({ ...form, fields: [...fields, REASON], once, send });
}

/** A button that opens the dialog, if the operator may give the instruction. Its title is the button's text and the subject, unless one is given. */
export const action = (text: string, subject: string | undefined, instruction: Omit<Instruction, 'title'> & { title?: string }) =>
  may(instruction.path) ? button(text, () => instruct({ title: subject ? `${text} ${subject}` : text, submit: text, ...instruction }), subject) : undefined;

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
