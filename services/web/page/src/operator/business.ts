// Today's trading, and what the exchange keeps for its customers.

import { decimal, quantity } from '../format';
import { panel, table } from '../parts';
import { admin } from './admin';
import { isStaff } from './permissions';

interface Figures {
  code: string;
  trades: number;
  volume: string;
  fees: string;
  customerFunds: string;
  contractPools: string;
}

/** Nothing if the operator may not see it, or the web node cannot answer for the exchange. */
export async function business(): Promise<HTMLElement[]> {
  if (!isStaff()) return [];
  const answer = await admin<{ currencies: Figures[] }>('GET', 'business').catch(() => undefined);
  if (!answer) return [];
  const row = ({ code, trades, volume, fees, customerFunds, contractPools }: Figures) => [code, decimal(volume), quantity(trades), ...[fees, customerFunds, contractPools].map((sum) => decimal(sum))];
  const titles = ['Currency', '>Volume today', '>Trades today', '>Fees today', ">Customers' funds", '>In pools of contracts'];
  return [panel('Business', [], table(titles, answer.currencies.map(row), 'There are no currencies yet.'))];
}
