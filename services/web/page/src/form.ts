// A dialog that sends one request: its fields, then a review if the request cannot be undone, then the outcome.

import { OutcomeUnknown, userTag } from './api';
import { make, type Child } from './dom';
import { ambiguousEntry, clearFaults, faultyField, inFormWords } from './entry';
import { entries, makeFields, type Field, type Values } from './fields';
import { actions, button, facts, note } from './parts';
import type { Attempt, Submission } from './unresolved';

/** What the user has entered: the values of the request, and the labels and texts that she saw. */
export interface Entered {
  values: Values;
  shown: [string, string][];
}

export interface Review {
  content: Child[];
  /** Values that the review has found out, and that are sent with those of the fields. */
  added?: Values;
}

export interface Sending extends Attempt<Entered> {
  /** Whether an earlier attempt had an unknown outcome. */
  isRepeated: boolean;
  /** Stores what a repetition will need as `prepared`. */
  keep: (prepared: unknown) => void;
}

export interface Form {
  title: string;
  about?: string;
  /** Shown above the fields. */
  content?: Child[];
  fields?: Field[];
  /** The text of the button; the title if it is left out. */
  submit?: string;
  isDangerous?: boolean;
  /** Describes what the request will do. The user then confirms it, or goes back to the fields. */
  review?: (values: Values) => Promise<Review>;
  /** Keeps the request's id until its outcome is known. Without it a repetition could act twice, so an unknown outcome ends the form. */
  once?: Submission<Entered>;
  /** What it returns takes the place of the fields. Otherwise the dialog closes. */
  send: (values: Values, sending: Sending) => Promise<Child[] | void>;
}

type Stage = { name: 'fields' | 'unresolved' | 'done' } | { name: 'review'; entered: Entered };

class Dialog {
  private stage: Stage = { name: 'fields' };
  private isBusy = false;
  private readonly user = userTag();
  private readonly read: () => Values;
  private readonly fields: HTMLElement;
  /** Takes the place of the fields in the other stages. */
  private readonly instead = make('div', { class: 'stage', tabindex: '-1' });
  private readonly answer = make('p', { id: 'form-error', class: 'answer bad', role: 'alert' });
  private readonly back = button('Close', () => (this.stage.name === 'review' ? this.enter({ name: 'fields' }) : this.dialog.close()));
  private readonly confirm = make('button', { type: 'submit', class: 'main' }) as HTMLButtonElement;
  private readonly buttons = make('div', { class: 'buttons' }, this.back, this.confirm);
  private readonly form: HTMLFormElement;
  private readonly dialog: HTMLDialogElement;

  constructor(private readonly terms: Form) {
    const { title, about, content = [], fields = [], isDangerous, once } = terms;
    const { groups, read } = makeFields(fields);
    this.read = read;
    this.fields = make('div', { class: 'stage' }, about && note(about), ...content, ...groups);
    this.back.className = 'second';
    const attributes = { autocomplete: 'off', 'data-side': isDangerous ? 'sell' : 'buy' };
    this.form = make('form', attributes, make('h2', { id: 'form-title' }, title), this.fields, this.instead, this.buttons) as HTMLFormElement;
    this.dialog = make('dialog', { class: 'form', 'aria-labelledby': 'form-title' }, this.form) as HTMLDialogElement;
    this.form.addEventListener('submit', (event) => {
      event.preventDefault();
      void this.submit();
    });
    this.dialog.addEventListener('close', () => this.dialog.open || this.dialog.remove());
    if (once?.unresolved) this.offerRepetition(once);
    else this.enter({ name: 'fields' });
  }

  show() {
    document.body.appendChild(this.dialog).showModal();
  }

  private enter(stage: Stage, ...content: Child[]) {
    const { title, submit = title, review } = this.terms;
    const { name } = (this.stage = stage);
    this.form.dataset.stage = name;
    // The browser would refuse to submit because of a required field that is hidden.
    this.fields.hidden = this.form.noValidate = name !== 'fields';
    this.instead.replaceChildren(...content.filter((child) => child !== undefined));
    this.answer.remove();
    this.back.textContent = name === 'review' ? 'Back' : 'Close';
    this.confirm.textContent = name === 'unresolved' ? 'Send again' : name === 'fields' && review ? 'Review' : submit;
    if (name === 'done') this.buttons.replaceWith(this.back);
    // The focus leaves the button, so that a second Enter does not confirm what the user has not read.
    if (name !== 'fields') (name === 'done' ? this.back : this.instead).focus();
  }

  /** The fields stay locked, since a changed request under a new id could be executed besides the earlier one. */
  private offerRepetition(once: Submission<Entered>) {
    const abandon = button('I have checked: start anew', () => {
      if (this.isBusy) return;
      once.resolve();
      this.enter({ name: 'fields' });
    });
    this.enter({ name: 'unresolved' }, make('p', {}, 'You have sent this, and it may have been executed.'), facts(once.unresolved?.body.shown ?? []), actions(abandon));
  }

  private async submit() {
    if (this.isBusy || this.stage.name === 'done') return;
    this.answer.remove();
    clearFaults(this.form);
    this.isBusy = this.confirm.disabled = true;
    try {
      await this.advance();
    } catch (error) {
      this.reject(error);
    } finally {
      this.isBusy = this.confirm.disabled = false;
    }
  }

  private async advance() {
    const { stage, terms } = this;
    const earlier = terms.once?.unresolved;
    if (earlier) return this.send(earlier.body);
    if (stage.name === 'review') return this.send(stage.entered);
    // Another dialog of this form has learnt the outcome meanwhile.
    if (stage.name === 'unresolved') return this.enter({ name: 'fields' });
    const ambiguous = ambiguousEntry(this.form);
    if (ambiguous) throw ambiguous;
    const [values, shown] = [this.read(), entries(this.form)];
    if (!terms.review) return this.send({ values, shown });
    const { content, added } = await terms.review(values);
    this.enter({ name: 'review', entered: { values: { ...values, ...added }, shown } }, ...content);
  }

  private async send(entered: Entered) {
    const { once, send } = this.terms;
    const isRepeated = once?.unresolved !== undefined;
    const result = await (once
      ? once.send(entered, (attempt, keep) => send(attempt.body.values, { ...attempt, isRepeated, keep }))
      : send(entered.values, { id: '', body: entered, isRepeated, keep: () => {} }));
    this.enter({ name: 'done' }, ...(result ?? []));
    if (result) this.reopen();
    else this.dialog.close();
  }

  private reject(error: unknown) {
    const { once } = this.terms;
    const text = inFormWords(this.form, error);
    if (once?.unresolved) this.offerRepetition(once);
    else this.enter({ name: error instanceof OutcomeUnknown ? 'done' : 'fields' });
    this.answer.textContent = text;
    const input = this.stage.name === 'fields' ? faultyField(this.form, error) : undefined;
    const group = input?.closest('.group');
    if (group) group.append(this.answer);
    else this.instead.after(this.answer);
    this.reopen();
    input?.setAttribute('aria-invalid', 'true');
    input?.setAttribute('aria-errormessage', this.answer.id);
    input?.focus();
  }

  /** A secret or a rejection must be seen even if the dialog was closed meanwhile, though not by the tab's next user. */
  private reopen() {
    if (!this.dialog.open && this.user === userTag()) this.show();
  }
}

export const ask = (form: Form) => new Dialog(form).show();

/** A token or a password that the exchange shows once. */
export const secret = (what: string, text: string): Child[] => [
  note(`Copy the ${what} now: it is stored nowhere, and is not shown again.`),
  make('code', { class: 'secret' }, text),
];
