// The user's accounts of money, and transfers: a dialog beside the market, or the page itself if the cluster has no instruments.

import type { Account } from './account';
import { client, request, type Balance } from './api';
import { find, make } from './dom';
import { clearAnswer, clearUnlessChanged, showOutcome } from './entry';
import { exactMoney, typedDecimal } from './format';
import { shortTime } from './parts';
import type { Message, Stream } from './stream';
import { sendOnce } from './unresolved';

interface WalletAccount {
  account: string;
  balances: Balance[];
}

/** A change of a balance. */
interface Posting {
  time: number;
  account: string;
  type: string;
  currency: string;
  amount: string;
  other_account: string | null;
}

interface PostingUpdate extends Message {
  postings: Posting[];
}

/** The most changes that are shown. */
const SHOWN = 8;
/** The most accounts that are listed. */
const LISTED = 50;
/** Milliseconds between two requests for the accounts, so that a busy wallet does not use up the key's rate. */
const RELOAD_AFTER = 250;

const WORDS: Record<string, string> = {
  deposit: 'paid in',
  withdrawal: 'paid out',
  hold: 'reserved for',
  void: 'released',
  expire: 'released',
  send: 'in flight to',
};

function inWords({ type, amount, other_account: other }: Posting): string {
  const usual = amount.startsWith('-') ? 'to' : 'from';
  return [WORDS[type] ?? usual, other ?? undefined].filter(Boolean).join(' ');
}

function balanceLine({ available, withheld, currency }: Balance): HTMLElement {
  const held = Number(withheld) === 0 ? undefined : make('small', {}, ` + ${exactMoney(withheld, currency)} on hold`);
  return make('div', {}, exactMoney(available, currency), held);
}

export class Wallet {
  private accounts: WalletAccount[] = [];
  private changes: Posting[] = [];
  private unsubscribe = () => {};
  /** The token whose accounts are followed. */
  private token?: string;
  private isLoading = false;
  private isOutdated = false;
  private readonly parts = find('#wallet-parts');
  private readonly panel = find('#wallet-panel');
  private readonly dialog = find<HTMLDialogElement>('#wallet');
  private readonly transfer = find<HTMLFormElement>('#transfer-form');
  private readonly opening = find<HTMLFormElement>('#account-form');

  constructor(
    private readonly stream: Stream,
    private readonly account: Account,
  ) {
    find('#wallet-open').addEventListener('click', () => this.open());
    find('#wallet-close').addEventListener('click', () => this.dialog.close());
    this.dialog.addEventListener('close', () => this.update());
    for (const [form, send] of [[this.transfer, () => this.send()], [this.opening, () => this.add()]] as const) {
      form.addEventListener('submit', (event) => {
        event.preventDefault();
        void send();
      });
    }
  }

  /** Shows the wallet on the page, with the form to sign in, or moves both back. */
  fillPage(fills: boolean) {
    if (this.panel.hidden !== fills) return;
    this.panel.hidden = !fills;
    (fills ? this.panel : this.dialog).append(this.parts);
    if (fills) this.panel.append(find('#login'));
    else find('#ticket').after(find('#login'));
    this.update();
  }

  /** Follows the accounts of the user while they are visible. */
  update() {
    const token = this.dialog.open || !this.panel.hidden ? this.account.token : undefined;
    this.parts.hidden = !token;
    this.transfer.hidden = this.opening.hidden = !this.account.may('transfer', 'withdraw', 'manage');
    if (token === this.token) return;
    this.token = token;
    this.unsubscribe();
    this.unsubscribe = () => {};
    this.changes = [];
    if (!token) return;
    this.unsubscribe = this.stream.subscribe<PostingUpdate>({ subscribe: 'postings', token }, ({ postings }) => {
      this.changes = [...postings.reverse(), ...this.changes].slice(0, SHOWN);
      void this.load();
    });
    void this.load();
  }

  /** Removes all that the previous user has typed or was shown. */
  reset() {
    for (const form of [this.transfer, this.opening]) form.reset();
    this.clearAnswers();
    [this.accounts, this.changes] = [[], []];
    this.show();
  }

  private clearAnswers() {
    this.parts.querySelectorAll<HTMLElement>('.answer').forEach(clearAnswer);
  }

  private open() {
    this.clearAnswers();
    this.parts.hidden = false;
    this.dialog.showModal();
    this.update();
  }

  /** Requests the accounts. Changes that come meanwhile cause one further request. */
  private async load() {
    this.isOutdated = true;
    if (this.isLoading) return;
    this.isLoading = true;
    while (this.isOutdated && this.token) {
      this.isOutdated = false;
      const token: string = this.token;
      const [trading, opened] = await Promise.all([
        request<{ accounts: { id: string; balances: Balance[] }[] }>('GET', '/v1/account').catch(() => undefined),
        request<{ accounts: WalletAccount[] }>('GET', `/v1/wallet/accounts?limit=${LISTED}`).catch(() => undefined),
      ]);
      if (trading && opened && token === this.token) {
        // An account with a name is in both lists once it has traded.
        const others = opened.accounts.filter(({ account }) => !trading.accounts.some(({ id }) => id === account));
        this.accounts = [...trading.accounts.map(({ id, balances }) => ({ account: id, balances })), ...others];
        this.show();
      } else {
        this.isOutdated = true;
      }
      if (this.isOutdated) await new Promise((resolve) => setTimeout(resolve, RELOAD_AFTER));
    }
    this.isLoading = false;
  }

  private show() {
    const { accounts, changes } = this;
    find('#wallet-accounts').replaceChildren(
      ...accounts.flatMap(({ account, balances }) => {
        const amounts = balances.filter(({ available, withheld }) => Number(available) !== 0 || Number(withheld) !== 0).map(balanceLine);
        const isTrading = this.account.accounts.some(({ id }) => id === account) && this.panel.hidden;
        return [make('dt', {}, isTrading ? `${account} (trading)` : account), make('dd', {}, ...(amounts.length > 0 ? amounts : ['empty']))];
      }),
    );
    const currencies = [...new Set(accounts.flatMap(({ balances }) => balances.map(({ currency }) => currency)))];
    this.fill('from_account', accounts.map(({ account }) => account));
    this.fill('currency', currencies);
    find('#wallet-names').replaceChildren(...accounts.map(({ account }) => make('option', { value: account })));
    find('#wallet-changes').replaceChildren(
      ...changes.map((change) =>
        make(
          'li',
          {},
          shortTime(change.time),
          make('span', {}, `${change.account} ${inWords(change)}`),
          make('span', {}, exactMoney(change.amount, change.currency)),
        ),
      ),
    );
  }

  /** Fills a list, and keeps what is selected. */
  private fill(name: string, values: string[]) {
    const list = this.transfer.elements.namedItem(name) as HTMLSelectElement;
    if ([...list.options].map(({ value }) => value).join('\n') === values.join('\n')) return;
    const selected = list.value;
    list.replaceChildren(...values.map((value) => make('option', { value }, value)));
    if (values.includes(selected)) list.value = selected;
  }

  private async send() {
    const data = new FormData(this.transfer);
    const text = (name: string) => String(data.get(name) ?? '').trim();
    const body = { from_account: text('from_account'), to_account: text('to_account'), currency: text('currency'), amount: typedDecimal(text('amount')) };
    await this.submit(this.transfer, 'amount', '#transfer-answer', () =>
      sendOnce('transfer', body, async ({ id }) => {
        await client().transferBalance({ ...body, transaction_id: id });
        return `${exactMoney(body.amount, body.currency)} sent to ${body.to_account}.`;
      }),
    );
  }

  private async add() {
    const account = String(new FormData(this.opening).get('account')).trim();
    await this.submit(this.opening, 'account', '#account-answer', async () => {
      await client().openWalletAccount({ account });
      return `${account} is open.`;
    });
    await this.load();
  }

  /** Sends a form once at a time. Success empties the field `name`, without which the form sends nothing. */
  private async submit(form: HTMLFormElement, name: string, answer: string, send: () => Promise<string>) {
    const [button, field] = [form.querySelector<HTMLButtonElement>('[type=submit]'), form.elements.namedItem(name) as HTMLInputElement];
    const sent = field.value;
    if (!button || button.disabled) return;
    if (!sent.trim()) return field.focus();
    button.disabled = true;
    if (await showOutcome(find(answer), send)) clearUnlessChanged(field, sent);
    button.disabled = false;
  }
}
