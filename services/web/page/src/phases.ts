// The trading phases of the instruments: what they mean for people, and which orders they accept.

import type { Instrument, Side } from './api';
import { clock, price, quantity, words } from './format';
import { badge } from './parts';

/** By symbol. */
export type Phases = ReadonlyMap<string, string>;

const STATES: Record<string, string> = {
  closed: 'closed',
  preOpen: 'in pre-open',
  openingAuction: 'in an auction',
  closingAuction: 'in the closing auction',
  halted: 'halted',
};

/** Why a call ends by itself. */
const REASONS: Record<string, string> = {
  volatilityInterruption: 'Trading was interrupted, because the price moved too fast.',
  priceExtension: 'It was extended, because its price is far from the last one.',
  marketOrderExtension: 'It was extended, because market orders would stay unfilled.',
};

/** An auction as it would end now. */
export interface Auction {
  price: string | null;
  matchedQuantity: string;
  imbalanceQuantity: string;
  imbalanceSide: Side | null;
  reason: string | null;
  earliestEnd: number | null;
}

export function auctionText(auction: Auction, instrument: Instrument): string {
  const { price: at, matchedQuantity, imbalanceQuantity, imbalanceSide, reason, earliestEnd } = auction;
  const imbalance = imbalanceSide ? `, and ${quantity(imbalanceQuantity)} more are ${imbalanceSide === 'buy' ? 'bid' : 'offered'}` : '';
  return [
    reason && REASONS[reason],
    at === null ? 'Nothing would trade now.' : `Indicative price ${price(at, instrument)}: ${quantity(matchedQuantity)} would trade${imbalance}.`,
    earliestEnd && `It ends at ${clock(earliestEnd)} at the earliest.`,
  ].filter(Boolean).join(' ');
}

const isStopped = (phase: string) => phase === 'closed' || phase === 'halted';

export const phaseBadge = (phase: string) => badge(words(phase), phase === 'continuous' ? 'good' : phase === 'halted' ? 'bad' : phase in STATES ? 'warning' : 'plain');

/** What a phase means for an instrument; nothing in continuous trading. */
export function phaseNotice(symbol: string, phase: string): string {
  if (phase === 'continuous') return '';
  const effect = isStopped(phase) ? 'Orders can only be cancelled.' : 'Orders are collected, and trade at one price when the auction ends.';
  return `${symbol} is ${STATES[phase] ?? phase}. ${effect}`;
}

/** Why the exchange would reject an order in this phase; nothing if it accepts it. */
export function phaseRejection(phase: string, timeInForce: string): string {
  if (isStopped(phase)) return `No orders are accepted while the instrument is ${STATES[phase]}.`;
  if (timeInForce === 'atTheOpen' && (phase === 'continuous' || phase === 'closingAuction')) return 'The opening auction is over: choose another time in force.';
  if (phase !== 'continuous' && (timeInForce === 'immediateOrCancel' || timeInForce === 'fillOrKill')) return 'Nothing trades immediately during an auction: choose the time in force Day.';
  return '';
}

/** The most symbols that are named for one phase. */
const MAX_NAMED = 3;
const listed = new Intl.ListFormat('en', { type: 'conjunction' });

/** The instruments that are not in continuous trading, as in `AMZN is halted`: one text for each phase. */
export function interruptions(phases: Phases): string[] {
  return Object.entries(STATES).flatMap(([phase, state]) => {
    const symbols = [...phases].filter(([, its]) => its === phase).map(([symbol]) => symbol);
    if (symbols.length === 0) return [];
    const names = symbols.length > MAX_NAMED ? `${symbols.length} instruments` : listed.format(symbols);
    return [`${names} ${symbols.length === 1 ? 'is' : 'are'} ${state}`];
  });
}
