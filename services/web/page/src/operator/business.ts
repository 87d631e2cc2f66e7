// Today's trading, and what the exchange keeps for its customers.

import { decimal, quantity } from '../format';
import { panel, table } from '../parts';
import { admin } from './admin';

interface Figures {
  code: string;
  trades: number;
  volume: string;
  fees: string;
  customerFunds: string;
}

/** Nothing if the operator may not see it, or the web node cannot answer for the exchange. */
export async function business(): Promise<HTMLElement[]> {
  const answer = await admin<{ currencies: Figures[] }>('GET', 'business').catch(() => undefined);
  if (!answer) return [];
  const row = ({ code, trades, volume, fees, customerFunds }: Figures) => [code, decimal(volume), quantity(trades), decimal(fees), decimal(customerFunds)];
  const titles = ['Currency', '>Volume today', '>Trades today', '>Fees today', ">Customers' funds"];
  return [panel('Business', [], table(titles, answer.currencies.map(row), 'There are no currencies yet.'))];
}
