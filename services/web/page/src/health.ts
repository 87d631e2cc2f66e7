// What the status of the nodes means for people: duties, recoveries, one sentence for the whole cluster, and events without repetitions.

import { duration, quantity } from './format';
import { interruptions, type Phases } from './phases';

export interface Node {
  name: string;
  role: string;
  state: 'up' | 'silent' | 'unheard';
  ready: boolean;
  problems?: string[];
  votes?: boolean | null;
  epoch?: number;
  position?: number;
  /** The commands, or events, that the node lacks. */
  behind?: number | null;
  detail?: Record<string, unknown>;
}

export interface ClusterState {
  epoch: number | null;
  leader: string | null;
  hot_engine: string | null;
  engines: { agreed_position: number | null; differ: string | null };
  nodes: Node[];
}

/** How far a node has caught up, and how long the rest takes at its present speed. */
export interface Recovery {
  /** From 0 to 1. */
  progress: number;
  secondsLeft?: number;
}

interface Sample {
  time: number;
  behind: number;
}

/** The speed of a recovery is measured over this time. */
const SPEED_OVER = 5_000;

/** Follows the nodes that catch up after a start or a break. */
export class Recoveries {
  private readonly samples = new Map<string, Sample[]>();

  update(time: number, nodes: Node[]) {
    for (const { name, state, ready, behind } of nodes) {
      if (state !== 'up' || ready || !behind) {
        this.samples.delete(name);
        continue;
      }
      const samples = this.samples.get(name) ?? [];
      samples.push({ time, behind });
      // The first one stays: the progress is measured from there.
      while (samples.length > 2 && time - samples[1]!.time > SPEED_OVER) samples.splice(1, 1);
      this.samples.set(name, samples);
    }
  }

  of(name: string): Recovery | undefined {
    const samples = this.samples.get(name);
    const [first, last] = [samples?.[0], samples?.at(-1)];
    if (!samples || !first || !last) return undefined;
    const progress = Math.max((first.behind - last.behind) / first.behind, 0);
    const from = samples[1] ?? first;
    const speed = (from.behind - last.behind) / (last.time - from.time);
    return speed > 0 ? { progress, secondsLeft: Math.ceil(last.behind / speed / 1_000) } : { progress };
  }
}

/** As in `62 %, about 4 s left`. */
export function progressText({ progress, secondsLeft }: Recovery): string {
  const left = secondsLeft === undefined ? '' : `, about ${secondsLeft < 120 ? `${secondsLeft} s` : `${Math.ceil(secondsLeft / 60)} min`} left`;
  return `${Math.floor(100 * progress)} %${left}`;
}

/** The node's present duty in a word or two. */
export function duty(node: Node, cluster: ClusterState, recovery?: Recovery): string {
  if (node.state !== 'up') return node.state === 'silent' ? 'silent' : 'not there';
  if (recovery) return `catches up ${Math.floor(100 * recovery.progress)} %`;
  if (node.name === cluster.leader) return 'leads';
  if (node.name === cluster.hot_engine) return 'hot';
  if (!node.ready) return 'not ready';
  const { detail = {} } = node;
  if (node.role === 'engine') return 'warm';
  if (node.role === 'sequencer') return 'stands by';
  if (node.role === 'supervisor') return detail.leads ? 'decides' : 'votes';
  if (node.role === 'gateway') return `${quantity(Number(detail.sessions ?? 0))} clients`;
  return node.role === 'logger' ? 'writes' : 'follows';
}

export interface Health {
  kind: 'good' | 'warning' | 'bad';
  text: string;
}

const listed = new Intl.ListFormat('en', { type: 'conjunction' });
const are = (names: string[]) => `${listed.format(names)} ${names.length === 1 ? 'is' : 'are'}`;

/** The state of the cluster in one sentence. What stops trading comes first. */
export function health(cluster: ClusterState, recoveries: Recoveries, phases: Phases = new Map()): Health {
  const { nodes, leader, hot_engine: hot, engines } = cluster;
  const isUp = (name: string | null) => nodes.some((node) => node.name === name && node.state === 'up');
  const bad = (text: string): Health => ({ kind: 'bad', text });
  const loggers = nodes.filter(({ role }) => role === 'logger');
  const voting = loggers.filter(({ state, votes }) => state === 'up' && votes !== false);
  if (2 * voting.length <= loggers.length) return bad(`Trading waits: only ${voting.length} of ${loggers.length} loggers write.`);
  if (!isUp(leader)) return bad('Trading waits until another sequencer leads.');
  if (!isUp(hot)) return bad('Trading waits until another engine is hot.');
  const gateways = nodes.filter(({ role }) => role === 'gateway');
  if (gateways.length > 0 && gateways.every(({ detail }) => detail?.halted)) return bad(`Trading is halted, because the engines differ${engines.differ ? `: ${engines.differ}` : ''}.`);
  if (!gateways.some(({ state, ready }) => state === 'up' && ready)) return bad('Trading waits: no gateway takes orders.');

  const missing = nodes.filter(({ state }) => state !== 'up').map(({ name }) => name);
  const recovering = nodes.flatMap(({ name }) => {
    const recovery = recoveries.of(name);
    return recovery ? [`${name} catches up (${progressText(recovery)})`] : [];
  });
  const others = nodes.filter(({ name, state, ready }) => state === 'up' && !ready && !recoveries.of(name));
  const parts = [
    ...(missing.length > 0 ? [`${are(missing)} missing`] : []),
    ...recovering,
    ...others.map(({ name, problems }) => (problems?.[0] ? `${name}: ${problems[0]}` : `${name} is not ready yet`)),
  ];
  const stopped = interruptions(phases);
  if (stopped.length > 0) return { kind: 'warning', text: `${[...stopped, ...(parts.length > 0 ? parts : [`all ${nodes.length} nodes work`])].join('; ')}.` };
  if (parts.length === 0) return { kind: 'good', text: `Trading continues, and all ${nodes.length} nodes work.` };
  return { kind: 'warning', text: `Trading continues; ${parts.join('; ')}.` };
}

export interface ClusterEvent {
  id: number;
  time: number;
  event: string;
  words: string;
  node?: string;
  why?: string;
}

/** An event, with the number of its repetitions. */
export interface EventLine {
  event: ClusterEvent;
  count: number;
  since: number;
}

/** What makes two events the same: who leads changes often for the same reason, so the node does not count there. */
const kindOf = ({ event, node, why, words }: ClusterEvent) => (why ? `${event} ${why}` : node ? `${event} ${node}` : words);

/** Repeated events become one line, which shows the last one. The newest line comes first. */
export function foldEvents(events: Iterable<ClusterEvent>): EventLine[] {
  const lines = new Map<string, EventLine>();
  for (const event of [...events].sort((one, other) => one.id - other.id)) {
    const kind = kindOf(event);
    const known = lines.get(kind);
    lines.delete(kind);
    lines.set(kind, { event, count: (known?.count ?? 0) + 1, since: known?.since ?? event.time });
  }
  return [...lines.values()].reverse();
}

export const delayText = ({ p50, p99 }: { p50: number; p99: number }) =>
  `Half of the events within ${duration(p50)}, 99 in 100 within ${duration(p99)}.`;
