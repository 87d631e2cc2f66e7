// The operator's page: signing in, and the view that the address selects.

import { errorText, hasStatus } from '../api';
import { find, make } from '../dom';
import { clearAnswer, ignoreDoubleClicks, showOutcome } from '../entry';
import { keepDrawn, patch } from '../parts';
import { approvals } from './approvals';
import { assets } from './assets';
import { audit } from './audit';
import { business } from './business';
import { contract, contracts } from './contracts';
import { Heartbeat } from './heartbeat';
import { loadInstruments, market } from './market';
import { alerts, overview, type Overview } from './overview';
import { participant, participants } from './participants';
import { isStaff, setPermissions } from './permissions';
import { signInWith, signOut } from './signing';
import { trades } from './trades';

/** The views that have a search field: its parameter and its label. */
const SEARCHES: Record<string, [string, string]> = {
  contracts: ['search', 'Search by symbol or description'],
  participants: ['search', 'Search by name, number or account'],
  trades: ['search', 'Search by number, symbol, customer or account'],
  audit: ['operator', 'Only this operator'],
};
/** The views of an operator who may only sign customers up. */
const SIGNUP_VIEWS = ['overview', 'participants'];

const [login, search] = [find<HTMLFormElement>('#login'), find<HTMLInputElement>('#search input')];
const loginAnswer = find('#login .answer');

/** The address is `#VIEW`, `#VIEW?QUERY` or `#VIEW/ID`. */
function route() {
  const [path = '', query] = location.hash.slice(1).split('?');
  const [name = '', id] = path.split('/');
  if (!isStaff()) return { name: SIGNUP_VIEWS.includes(name) ? name : 'overview', query: new URLSearchParams() };
  return { name: name || 'overview', id, query: new URLSearchParams(query) };
}

async function content(state: Overview): Promise<Node[]> {
  const { name, id, query } = route();
  if (name === 'market') return market();
  if (name === 'contracts') return id ? contract(decodeURIComponent(id), query) : contracts(query);
  if (name === 'assets') return assets();
  if (name === 'participants') return id ? participant(id, query) : participants(query);
  if (name === 'trades') return trades(query);
  if (name === 'approvals') return approvals(state.operator, state.needsTwo);
  if (name === 'audit') return audit(query);
  // The cluster is shown also while the web node cannot answer for the exchange.
  const listed = (await loadInstruments().catch(() => [])).filter(({ delisted }) => !delisted);
  return [...(await business()), ...overview(state, new Map(listed.map(({ symbol, phase }) => [symbol, phase])))];
}

function showState(state: Overview) {
  setPermissions(state.may);
  find('#operator').textContent = state.operator;
  find('#waiting').textContent = state.approvals > 0 ? ` ${state.approvals}` : '';
  for (const link of document.querySelectorAll<HTMLAnchorElement>('.tabs a')) link.hidden = !isStaff() && !SIGNUP_VIEWS.includes(link.hash.slice(1));
  patch(find('#alerts'), alerts(state));
}

// A view that was requested before an outage would show the cluster as it was then, so it is requested anew.
const heartbeat: Heartbeat = new Heartbeat(showState, () => void draw(), () => void leave('The exchange no longer accepts your key.'));

const draw = keepDrawn(find('#view'), async () => {
  try {
    return heartbeat.state ? await content(heartbeat.state) : [];
  } catch (error) {
    return [make('p', { class: 'panel answer bad', role: 'alert' }, errorText(error))];
  }
});

function showSignedIn(isSignedIn: boolean) {
  login.hidden = isSignedIn;
  for (const part of document.querySelectorAll<HTMLElement>('.signed-in')) part.hidden = !isSignedIn;
  find('#outcome').textContent = '';
  navigate();
}

/** Signs out, and leaves nothing of this operator for the tab's next user. `why` is shown if she has not asked for it. */
async function leave(why?: string) {
  heartbeat.stop();
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  find('#alerts').replaceChildren();
  showSignedIn(false);
  await showOutcome(loginAnswer, async () => {
    await signOut().catch((error: unknown) => {
      if (!hasStatus(error, 401)) throw new Error('This page no longer has your key, but could not reach the web node to end your session. That expires within 12 hours.');
    });
    if (why) throw new Error(why);
    return 'You have signed out.';
  });
}

function navigate() {
  const { name, id, query } = route();
  for (const link of document.querySelectorAll('.tabs a')) link.ariaCurrent = link.getAttribute('href') === `#${name}` ? 'page' : null;
  const [parameter, label] = (!id && isStaff() && SEARCHES[name]) || [];
  find('#search').hidden = !parameter;
  find('#search span').textContent = label ?? '';
  search.name = parameter ?? '';
  search.value = query.get(search.name) ?? '';
  if (find('#outcome').dataset.view !== location.hash) find('#outcome').textContent = '';
  // The buttons of the view before must not be used while this one loads.
  find('#view').replaceChildren();
  void draw();
}

let isSigningIn = false;
login.addEventListener('submit', (event) => {
  event.preventDefault();
  // A second session would replace the first, and signing out would then end only one of them.
  if (isSigningIn) return;
  isSigningIn = true;
  const key = String(new FormData(login).get('key')).trim();
  void showOutcome(loginAnswer, async () => {
    await signInWith(key);
    await heartbeat.start().catch((error: unknown) => {
      throw hasStatus(error, 401) ? new Error('No operator of this cluster has this key, or this name is too long.') : error;
    });
    login.reset();
    clearAnswer(loginAnswer);
    showSignedIn(true);
    return '';
  }).finally(() => (isSigningIn = false));
});
search.addEventListener('input', () => {
  const text = search.value.trim();
  history.replaceState(null, '', `#${route().name}?${new URLSearchParams(text ? { [search.name]: text } : {})}`);
  void draw();
});
find('#sign-out').addEventListener('click', () => void leave());
addEventListener('hashchange', navigate);
addEventListener('instructed', () => void Promise.all([heartbeat.refresh(), draw()]));
ignoreDoubleClicks();
// Earlier versions stored the private key here, and a restored tab may still have it.
sessionStorage.removeItem('lockstep-operator');
showSignedIn(false);
