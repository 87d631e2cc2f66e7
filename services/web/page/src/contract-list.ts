// The contracts in the view Markets: searched and paged by the exchange.

import { errorText, type ContractState, type Instrument } from './api';
import { listInstruments } from './catalog';
import { finalText, fullQuestion, STATE_NAMES, stateBadge } from './contracts';
import { make } from './dom';
import { dateTime, price } from './format';
import { button, note, panel, table } from './parts';

const PAGE_SIZE = 25;
const STATES: ContractState[] = ['trading', 'ended', 'announced', 'settled', 'removed'];

export class ContractList {
  private readonly filter = { search: '', state: 'trading' };
  /** The cursor of each page after the first, up to the one that is shown. */
  private cursors: string[] = [];

  constructor(
    private readonly show: (instrument: Instrument) => void,
    private readonly redraw: () => void,
  ) {}

  async panel(): Promise<HTMLElement> {
    const { filter, cursors } = this;
    const [search, after] = [filter.search.trim(), cursors.at(-1)];
    const query = { kind: 'contract', state: filter.state, limit: String(PAGE_SIZE), ...(search && { search }), ...(after && { after }) };
    try {
      const { instruments, next } = await listInstruments(query);
      const turn = (text: string, to: string[]) =>
        button(text, () => {
          this.cursors = to;
          this.redraw();
        }, 'page');
      const rows = table(['Symbol', 'Description', 'State', 'Trading ends', '>Last price', '>Result'], instruments.map((it) => this.row(it)), 'No contract matches.');
      return panel('Contracts', [after && turn('Previous', cursors.slice(0, -1)), next ? turn('Next', [...cursors, next]) : undefined], this.fields(), rows);
    } catch (error) {
      return panel('Contracts', [], this.fields(), note(errorText(error)));
    }
  }

  /** Their values are properties, not attributes, so a refresh keeps the elements and the user's focus. */
  private fields() {
    const search = make('input', { type: 'search', autocomplete: 'off' }) as HTMLInputElement;
    const state = make('select', {}, ...STATES.map((value) => make('option', { value }, STATE_NAMES[value]))) as HTMLSelectElement;
    for (const [name, field] of [['search', search], ['state', state]] as const) {
      field.value = this.filter[name];
      field.oninput = () => {
        this.filter[name] = field.value;
        this.cursors = [];
        this.redraw();
      };
    }
    return make('div', { class: 'fields' }, make('label', { class: 'field' }, 'Search', search), make('label', { class: 'field' }, 'State', state));
  }

  private row(instrument: Instrument) {
    const { symbol, contract, lastPrice } = instrument;
    if (!contract) return [];
    const link = make('a', { href: '#market' }, symbol);
    link.onclick = () => this.show(instrument);
    return [link, fullQuestion(contract), stateBadge(contract.state), dateTime(contract.expiryTime), lastPrice ? price(lastPrice, instrument) : '–', finalText(instrument) ?? '–'];
  }
}
