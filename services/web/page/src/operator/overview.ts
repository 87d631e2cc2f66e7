// The health of the cluster, its alerts, and how full the limits of the exchange are.

import { make } from '../dom';
import { quantity } from '../format';
import { duty, health, Recoveries, type ClusterState, type Node } from '../health';
import { actions, badge, panel, table } from '../parts';
import type { Phases } from '../phases';
import { action } from './admin';
import { isStaff } from './permissions';

export interface Overview {
  operator: string;
  may: string[];
  needsTwo: string[];
  approvals: number;
  trusted: boolean;
  /** Whether the web node has the present state of the exchange. */
  current: boolean;
  alerts: string[];
  limits: { name: string; used: number; free: number; limit: number }[];
  /** Absent until the web node has heard the others. */
  cluster: ClusterState | null;
}

const recoveries = new Recoveries();

/** What needs attention. It is shown above every view. */
export function alerts({ alerts: texts, trusted }: Overview): HTMLElement[] {
  const trust = action('Trust this node', undefined, { submit: 'Trust', path: 'trust', about: 'This web node can then act for every API key that operators create.' });
  const untrusted = trusted ? [] : [make('li', {}, 'This web node is not trusted, so customers cannot use their API keys at it.', actions(trust))];
  const unsettled = () => make('a', { href: '#contracts?state=ended' }, 'Show them');
  const all = [...untrusted, ...texts.map((text) => make('li', {}, text, text.includes('awaits settlement') && isStaff() ? unsettled() : undefined))];
  return all.length > 0 ? [make('ul', { class: 'alerts', 'aria-label': 'Alerts' }, ...all)] : [];
}

function nodes(cluster: ClusterState, phases: Phases) {
  recoveries.update(Date.now(), cluster.nodes);
  const { kind, text } = health(cluster, recoveries, phases);
  const row = (node: Node) => [
    node.name,
    badge(duty(node, cluster, recoveries.of(node.name)), node.state !== 'up' ? 'bad' : node.ready ? 'good' : 'warning'),
    typeof node.behind === 'number' ? quantity(node.behind) : undefined,
    node.problems?.join('; '),
  ];
  const unknown = make('p', { class: 'health if-stale' }, 'This page has no fresh data, so it does not know whether the exchange works. The states below are old.');
  return [make('p', { class: `health ${kind}` }, text), unknown, table(['Node', 'State', '>Lag', 'Problems'], cluster.nodes.map(row), '')];
}

function limitRow({ name, used, free, limit }: Overview['limits'][number]) {
  const percent = Math.floor((100 * used) / Math.max(used + free, 1));
  const fields = [{ name: 'value', label: 'New limit', kind: 'integer', value: 2 * limit, hint: 'At most four times the present one. It cannot be lowered again.' } as const];
  const bar = make('span', { class: 'bar', style: `--share: ${percent}%` });
  const label = name.replaceAll('_', ' ');
  return [label, quantity(used), quantity(limit), make('span', {}, `${percent} %`, bar), actions(action('Raise', `the limit of ${label}`, { path: 'limits', body: { limit: name }, fields }))];
}

export function overview({ cluster, limits }: Overview, phases: Phases) {
  const limitTable = table(['Limit', '>Used', '>Capacity', '>Usage', ''], limits.map(limitRow), 'No hot engine has reported its limits.');
  return [make('div', { class: 'halves' }, panel('Cluster', [], ...(cluster ? nodes(cluster, phases) : [])), panel('Limits of the exchange', [], limitTable))];
}
