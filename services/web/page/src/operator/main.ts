// The operator's page: signing in, and the view that the address selects.

import { errorText, hasStatus, showOutcome } from '../api';
import { find, make } from '../dom';
import { keepDrawn, patch } from '../parts';
import { admin } from './admin';
import { assets } from './assets';
import { approvals, audit } from './audit';
import { business } from './business';
import { contracts } from './contracts';
import { loadInstruments, market } from './market';
import { alerts, overview, type Overview } from './overview';
import { participant, participants } from './participants';
import { signInWith, signOut } from './signing';
import { trades } from './trades';

/** The views that have a search field: its parameter and its label. */
const SEARCHES: Record<string, [string, string]> = {
  contracts: ['search', 'Search by symbol or description'],
  participants: ['search', 'Search by name, number or account'],
  trades: ['symbol', 'Only this symbol'],
  audit: ['operator', 'Only this operator'],
};

const [login, search] = [find<HTMLFormElement>('#login'), find<HTMLInputElement>('#search input')];
let isSignedIn = false;

/** The address is `#VIEW`, `#VIEW?QUERY` or `#VIEW/ID`. */
function route() {
  const [path = '', query] = location.hash.slice(1).split('?');
  const [name, id] = path.split('/');
  return { name: name || 'overview', id, query: new URLSearchParams(query) };
}

async function content(state: Overview): Promise<Node[]> {
  const { name, id, query } = route();
  if (name === 'market') return market();
  if (name === 'contracts') return contracts(query);
  if (name === 'assets') return assets();
  if (name === 'participants') return id ? participant(id, query) : participants(query);
  if (name === 'trades') return trades(query);
  if (name === 'approvals') return approvals(state.operator, state.needsTwo);
  if (name === 'audit') return audit(query);
  // The cluster is shown also while the web node cannot answer for the exchange.
  const listed = (await loadInstruments().catch(() => [])).filter(({ delisted }) => !delisted);
  return [...(await business()), ...overview(state, new Map(listed.map(({ symbol, phase }) => [symbol, phase])))];
}

const draw = keepDrawn(find('#view'), async () => {
  if (!isSignedIn) return [];
  try {
    const state = await admin<Overview>('GET', 'overview');
    find('#operator').textContent = state.operator;
    find('#waiting').textContent = state.approvals > 0 ? ` ${state.approvals}` : '';
    patch(find('#alerts'), alerts(state));
    return await content(state);
  } catch (error) {
    if (hasStatus(error, 401)) setSignedIn(false);
    return [make('p', { class: 'panel answer bad', role: 'alert' }, errorText(error))];
  }
});

function setSignedIn(value: boolean) {
  isSignedIn = value;
  if (!isSignedIn) signOut();
  login.hidden = isSignedIn;
  for (const part of document.querySelectorAll<HTMLElement>('.signed-in')) part.hidden = !isSignedIn;
  find('#outcome').textContent = '';
  navigate();
}

function navigate() {
  const { name, id, query } = route();
  for (const link of document.querySelectorAll('.tabs a')) link.ariaCurrent = link.getAttribute('href') === `#${name}` ? 'page' : null;
  const [parameter, label] = (!id && SEARCHES[name]) || [];
  find('#search').hidden = !parameter;
  find('#search span').textContent = label ?? '';
  search.name = parameter ?? '';
  search.value = query.get(search.name) ?? '';
  // The buttons of the view before must not be used while this one loads.
  find('#view').replaceChildren();
  void draw();
}

login.addEventListener('submit', (event) => {
  event.preventDefault();
  const key = String(new FormData(login).get('key')).trim();
  login.reset();
  void showOutcome(find('#login .answer'), async () => {
    await signInWith(key);
    await admin('GET', 'overview');
    setSignedIn(true);
    return '';
  });
});
search.addEventListener('input', () => {
  const text = search.value.trim();
  history.replaceState(null, '', `#${route().name}?${new URLSearchParams(text ? { [search.name]: text } : {})}`);
  void draw();
});
find('#sign-out').addEventListener('click', () => setSignedIn(false));
find('.tabs').addEventListener('click', () => (find('#outcome').textContent = ''));
addEventListener('hashchange', navigate);
addEventListener('instructed', draw);
// Earlier versions stored the private key here, and a restored tab may still have it.
sessionStorage.removeItem('lockstep-operator');
setSignedIn(false);
