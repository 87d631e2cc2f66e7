// Deposits and withdrawals through the exchange's payment service.

import type { Account } from './account';
import { client, hasStatus, request, type NewWithdrawal } from './api';
import { make } from './dom';
import type { Field } from './fields';
import { ask, type Form } from './form';
import { dateTime, decimal } from './format';
import { badge, button, panel, table } from './parts';
import { Submission } from './unresolved';

type Kind = 'deposits' | 'withdrawals';

interface Payment {
  status: 'open' | 'requested' | 'pending' | 'paid' | 'refused' | 'failed' | 'returned';
  amount: string;
  currency: string;
  url?: string;
  reason?: string | null;
}

/** A payment that was started in this browser. The API finds payments by id only. */
interface Started {
  kind: Kind;
  id: string;
  time: number;
}

/** The most payments that are remembered. */
const KEPT = 10;
const isOpen = ({ status }: Payment) => ['open', 'requested', 'pending'].includes(status);
/** By id: those that have ended, which are not requested again. */
const ended = new Map<string, Payment>();

const storageKey = (account: string) => `lockstep-funding ${account}`;
const started = (account: string) => JSON.parse(localStorage.getItem(storageKey(account)) ?? '[]') as Started[];
const remember = (account: string, all: Started[]) => localStorage.setItem(storageKey(account), JSON.stringify(all.slice(0, KEPT)));

/** The token is in sessionStorage, and is still there when the provider sends the user back. */
const returnUrl = () => `${location.origin}/#account`;
const isWebUrl = (url: string | null | undefined): url is string => /^https?:\/\//.test(url ?? '');
const leaveFor = (url: string | null | undefined) => void (isWebUrl(url) && location.assign(url));
const ifMissing = (error: unknown) => (hasStatus(error, 404) ? undefined : Promise.reject(error));

/** Starts a payment, and returns its status. */
async function pay(kind: Kind, account: string, body: NewWithdrawal): Promise<string> {
  // It is remembered first, since the answer may be lost.
  const before = started(account);
  remember(account, [{ kind, id: body.id, time: Date.now() }, ...before.filter(({ id }) => id !== body.id)]);
  try {
    const payment = await (kind === 'deposits' ? client().createDeposit({ ...body, returnUrl: returnUrl() }) : client().createWithdrawal(body));
    leaveFor(payment.url);
    return payment.status;
  } catch (error) {
    if (hasStatus(error, 400, 403, 422)) remember(account, before);
    throw error;
  }
}

function start(kind: Kind, account: string, currencies: string[], redraw: () => void) {
  const isDeposit = kind === 'deposits';
  const fields: Field[] = [{ name: 'amount', label: 'Amount', kind: 'decimal' }, { name: 'currency', label: 'Currency', options: currencies.map((code) => [code, code] as const) }];
  const send: Form['send'] = async (values, { id }) => {
    await pay(kind, account, { ...values, id } as NewWithdrawal);
    redraw();
  };
  const about = isDeposit ? 'You pay on the page of the payment provider.' : 'The money is paid to your bank account.';
  ask({ title: isDeposit ? 'Deposit' : 'Withdraw', submit: isDeposit ? 'Continue' : 'Withdraw', about, fields, send, once: new Submission(kind) });
}

function onboard() {
  const send = async () => leaveFor((await request<{ url: string }>('POST', '/v1/funding/onboarding', { returnUrl: returnUrl() })).url);
  ask({ title: 'Set up withdrawals', submit: 'Continue', about: 'The payment provider asks for your bank details once.', send });
}

async function row({ kind, id, time }: Started) {
  const payment = ended.get(id) ?? (await request<Payment>('GET', `/v1/funding/${kind}/${id}`).catch(ifMissing));
  if (!payment) return [];
  if (!isOpen(payment)) ended.set(id, payment);
  const { status, amount, currency, url, reason } = payment;
  const state = badge(status, isOpen(payment) ? 'warning' : status === 'paid' ? 'good' : 'bad');
  const detail = status === 'open' && isWebUrl(url) ? make('a', { href: url, rel: 'noreferrer' }, 'Pay') : (reason ?? undefined);
  return [[kind === 'deposits' ? 'Deposit' : 'Withdrawal', dateTime(time), `${decimal(amount)} ${currency}`, state, detail]];
}

/** Nothing if the exchange has no payment service. `quotes` are the currencies that its instruments are paid in. */
export async function funding(user: Account, quotes: string[], redraw: () => void): Promise<HTMLElement | undefined> {
  const state = await request<{ account: string; canWithdraw: boolean }>('GET', '/v1/funding').catch(ifMissing);
  if (!state) return undefined;
  const { account, canWithdraw } = state;
  const currencies = [...new Set([...quotes, ...(user.holdings?.balances ?? []).map(({ currency }) => currency)])];
  const rows = (await Promise.all(started(account).map(row))).flat();
  const withdraw = canWithdraw ? button('Withdraw', () => start('withdrawals', account, currencies, redraw)) : button('Set up withdrawals', onboard);
  const buttons = [
    user.may('transfer', 'withdraw', 'manage') ? button('Deposit', () => start('deposits', account, currencies, redraw)) : undefined,
    user.may('withdraw') ? withdraw : undefined,
  ];
  return panel('Deposits and withdrawals', buttons, table(['Type', 'Time', '>Amount', 'Status', 'Details'], rows, 'Those that you start in this browser appear here.'));
}
