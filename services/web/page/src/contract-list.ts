// The contracts in the view Markets: searched and paged by the exchange.

import { errorText, type Instrument } from './api';
import { listInstruments } from './catalog';
import { finalText, fullQuestion, instrumentLink, stateBadge } from './contracts';
import { make } from './dom';
import { dateTime, price, quantity } from './format';
import { button, note, panel, table } from './parts';

const PAGE_SIZE = 25;
const STATES = { '': 'trading, or all that match', any: 'all, with past ones', trading: 'trading', ended: 'ended', announced: 'result announced', settled: 'settled today', removed: 'settled earlier' };
const SORTS = { '': 'as listed', volume: 'most traded first', expiry: 'ending first' };

export class ContractList {
  private readonly filter = { search: '', state: '', sort: '' };
  /** The cursor of each page after the first, up to the one that is shown. */
  private cursors: string[] = [];

  constructor(
    private readonly show: (instrument: Instrument) => void,
    private readonly redraw: () => void,
  ) {}

  async panel(): Promise<HTMLElement> {
    const { filter, cursors } = this;
    const [search, after] = [filter.search.trim(), cursors.at(-1)];
    const state = filter.state || (search ? 'any' : 'trading');
    const states: Record<string, string> = state === 'any' ? { includeRemoved: 'true' } : { state };
    const query = { kind: 'contract', ...states, limit: String(PAGE_SIZE), ...(filter.sort && { sort: filter.sort }), ...(search && { search }), ...(after && { after }) };
    try {
      const { instruments, next } = await listInstruments(query);
      const turn = (text: string, to: string[]) =>
        button(text, () => {
          this.cursors = to;
          this.redraw();
        }, 'page');
      const rows = table(['Symbol', 'Description', 'Category', 'State', 'Trading ends', '>Volume', '>Last price', '>Result'], instruments.map((it) => this.row(it)), 'No contract matches.');
      return panel('Contracts', [after && turn('Previous', cursors.slice(0, -1)), next ? turn('Next', [...cursors, next]) : undefined], this.fields(), rows);
    } catch (error) {
      return panel('Contracts', [], this.fields(), note(errorText(error)));
    }
  }

  /** Their values are properties, not attributes, so a refresh keeps the elements and the user's focus. */
  private fields() {
    const search = make('input', { type: 'search', autocomplete: 'off' }) as HTMLInputElement;
    const list = (options: Record<string, string>) => make('select', {}, ...Object.entries(options).map(([value, text]) => make('option', { value }, text))) as HTMLSelectElement;
    const [state, sort] = [list(STATES), list(SORTS)];
    for (const [name, field] of [['search', search], ['state', state], ['sort', sort]] as const) {
      field.value = this.filter[name];
      field.oninput = () => {
        this.filter[name] = field.value;
        this.cursors = [];
        this.redraw();
      };
    }
    return make('div', { class: 'fields filters' }, make('label', { class: 'field' }, 'Search', search), make('label', { class: 'field' }, 'State', state), make('label', { class: 'field' }, 'Order', sort));
  }

  private row(instrument: Instrument) {
    const { symbol, contract, lastPrice } = instrument;
    if (!contract) return [];
    const link = instrumentLink(symbol, () => this.show(instrument));
    const figures = [quantity(contract.volume), lastPrice ? price(lastPrice, instrument) : '–', finalText(instrument) ?? '–'];
    return [link, fullQuestion(contract), contract.category, stateBadge(contract.state), dateTime(contract.expiryTime), ...figures];
  }
}
