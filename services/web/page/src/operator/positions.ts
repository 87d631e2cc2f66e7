// The open positions in one contract, or of one participant.

import { errorText } from '../api';
import { make } from '../dom';
import { POSITION_TITLES, positionCells, type Position } from '../holding';
import { note, panel, table } from '../parts';
import { admin } from './admin';

const PAGE_SIZE = 50;

/** `view` is the address of the view without its query, whose parameter `positions` selects the page. */
export async function positionsPanel(filter: { symbol: string } | { participant: string }, view: string, query: URLSearchParams): Promise<HTMLElement> {
  const after = query.get('positions');
  const link = (text: string, cursor?: string) => {
    const target = new URLSearchParams(query);
    if (cursor) target.set('positions', cursor);
    else target.delete('positions');
    return make('a', { href: `#${view}?${target}`, 'aria-label': `${text} of positions` }, text);
  };
  try {
    const wanted = new URLSearchParams({ ...filter, limit: String(PAGE_SIZE), ...(after && { after }) });
    const { positions, next } = await admin<{ positions: Position[]; next: string | null }>('GET', `contracts/positions?${wanted}`);
    const rows = positions.map((position) => [make('a', { href: `#contracts/${encodeURIComponent(position.symbol)}` }, position.symbol), ...positionCells(position)]);
    const links = make('p', { class: 'pages' }, after ? link('First page') : undefined, next ? link('Next page', next) : undefined);
    return panel('Positions', [], table(['Contract', ...POSITION_TITLES], rows, next ? 'The search continues on the next page.' : 'There are no open positions in contracts.'), links);
  } catch (error) {
    // The buttons of the other panels must stay usable.
    return panel('Positions', [], note(errorText(error)));
  }
}
