// Tells the user of either page whether its data is fresh.

import { find } from './dom';
import type { Connection } from './stream';

function connectionText(connection: Connection, age: number): string {
  if (connection === 'live') return 'live';
  if (connection === 'behind') return 'no fresh data: this server is behind';
  return age < 2 ? 'connecting…' : `no data for ${age} s`;
}

/** `age` is that of the latest message, in seconds. */
export function showFreshness(connection: Connection, age: number) {
  const [shown, text] = [find('#connection'), connectionText(connection, age)];
  if (shown.textContent === text) return;
  shown.className = `connection ${connection}`;
  shown.textContent = text;
  // A web node that lacks the exchange's state still hears the other nodes, so its account of them holds.
  document.body.classList.toggle('stale', connection === 'old' || connection === 'down');
}
