// Who did what and why.

import { make } from '../dom';
import { dateTime, withLocalTimes } from '../format';
import { badge, lines, note, panel, table } from '../parts';
import { admin, pages } from './admin';

interface Logged {
  operator: string;
  approver?: string;
  reason: string;
  summary: string;
  time: number;
  kind?: string;
  command?: string;
  outcome: 'done' | 'rejected';
}

function row({ time, operator, approver, reason, kind, command, outcome, summary }: Logged, query: URLSearchParams) {
  const sameKind = new URLSearchParams(query);
  sameKind.delete('before');
  sameKind.set('kind', kind ?? '');
  return [
    dateTime(time),
    approver ? `${operator}, approved by ${approver}` : operator || '–',
    reason || '–',
    kind ? make('a', { class: 'unbroken', href: `#audit?${sameKind}` }, kind) : '–',
    lines(command && command !== summary ? [command, `Result: ${summary}`].map(withLocalTimes) : [withLocalTimes(summary)]),
    badge(outcome, outcome === 'done' ? 'good' : 'bad'),
  ];
}

export async function audit(query: URLSearchParams) {
  const { entries, next } = await admin<{ entries: Logged[]; next: string | null }>('GET', `audit?limit=50&${query}`);
  const rows = entries.map((entry) => row(entry, query));
  const about = note('Entries without an operator come from the configuration, the exchange itself, or a customer.');
  const all = query.has('kind') ? make('a', { href: '#audit' }, 'All kinds') : undefined;
  return [panel('Audit trail', [all], table(['Time', 'Operator', 'Reason', 'Kind', 'What', 'Outcome'], rows, 'No entries.'), about, pages('audit', query, next))];
}
