// The cluster: its health in a sentence, a row for each node with its last minute, the delay of the events, and what has happened.

import { errorText, request } from './api';
import { find, make, oncePerFrame } from './dom';
import { clock, quantity } from './format';
import { delayText, duty, foldEvents, health, Recoveries, type ClusterEvent, type ClusterState, type Node } from './health';
import type { Phases } from './phases';
import type { Message, Stream } from './stream';

interface ClusterUpdate extends Message {
  time: number;
  cluster: ClusterState;
  delay: { events: number; p50: number; p99: number } | null;
}

interface EventsUpdate extends Message {
  happenings: ClusterEvent[];
}

/** The number of status reports in a node's history: one minute. */
const HISTORY_LENGTH = 120;
/** The most lines of events. `lockstep events` shows all. */
const MAX_EVENTS = 8;
const ROLES = ['sequencer', 'engine', 'logger', 'gateway', 'supervisor'];
const TITLES = ['Node', 'Role', 'Last minute', 'Epoch', 'Position', 'Lag', 'Queue'];

type Mark = 'lead' | 'up' | 'unready' | 'gone';

/** How full a node's queue is: frames in an engine's ring, uncommitted commands of a gateway. */
function fullness({ role, detail = {} }: Node): string {
  const [used, room] = role === 'engine' ? [detail.ring_used, detail.ring_len] : [detail.in_flight, detail.in_flight_limit];
  return room ? `${Math.ceil((100 * Number(used)) / Number(room))} %` : '';
}

function mark(node: Node, cluster: ClusterState): Mark {
  if (node.state !== 'up') return 'gone';
  if (!node.ready) return 'unready';
  return node.name === cluster.leader || node.name === cluster.hot_engine ? 'lead' : 'up';
}

/** Neighbours of the same kind are drawn as one piece. */
function history(marks: Mark[]): string {
  const begin = HISTORY_LENGTH - marks.length;
  let shapes = '';
  for (let at = 0; at < marks.length; ) {
    let end = at + 1;
    while (end < marks.length && marks[end] === marks[at]) end += 1;
    shapes += `<rect class="${marks[at]}" x="${begin + at}" width="${end - at}" height="10"/>`;
    at = end;
  }
  return shapes;
}

export class Cluster {
  private cluster?: ClusterState;
  private readonly recoveries = new Recoveries();
  private readonly marks = new Map<string, Mark[]>();
  private readonly delays: ({ p50: number; p99: number } | undefined)[] = [];
  private readonly events = new Map<number, ClusterEvent>();
  private readonly draw = oncePerFrame(() => this.render());

  constructor(
    stream: Stream,
    private readonly phases: Phases,
  ) {
    stream.subscribe<ClusterUpdate>({ subscribe: 'cluster' }, (update) => this.update(update));
    stream.subscribe<EventsUpdate>({ subscribe: 'happenings' }, ({ after, happenings }) => {
      if (after === undefined) this.events.clear();
      for (const event of happenings) this.events.set(event.id, event);
      this.renderEvents();
    });
    const kill = find('#kill');
    kill.hidden = document.documentElement.dataset.demo === undefined;
    kill.addEventListener('click', (event) => {
      const button = (event.target as Element).closest('button');
      if (button) void this.kill(button);
    });
  }

  private async kill(button: HTMLButtonElement) {
    const answer = find('#killed');
    button.disabled = true;
    try {
      const { killed } = await request<{ killed: string }>('POST', '/v1/demo/kill', { node: button.dataset.node });
      answer.textContent = `${killed} was killed, and starts again in a few seconds.`;
    } catch (error) {
      answer.textContent = errorText(error);
    }
    setTimeout(() => (button.disabled = false), 1_500);
    setTimeout(() => (answer.textContent = ''), 10_000);
  }

  private update({ cluster, delay, time }: ClusterUpdate) {
    // Only a cluster for development shows its nodes to visitors.
    if (cluster.nodes.length === 0) {
      for (const part of document.querySelectorAll('#cluster, .views [href="#cluster"]')) part.remove();
      return;
    }
    this.cluster = cluster;
    this.recoveries.update(time, cluster.nodes);
    for (const node of cluster.nodes) {
      const marks = this.marks.get(node.name) ?? [];
      marks.push(mark(node, cluster));
      this.marks.set(node.name, marks.slice(-HISTORY_LENGTH));
    }
    this.delays.push(delay ?? undefined);
    this.delays.splice(0, this.delays.length - HISTORY_LENGTH);
    this.draw();
  }

  private render() {
    const { cluster } = this;
    if (!cluster) return;
    const { kind, text: aboutTrading } = health(cluster, this.recoveries, this.phases);
    const isWallet = document.body.classList.contains('wallet-only');
    const text = isWallet ? aboutTrading.replace(/^Trading/, 'The ledger').replace('continues', 'is running').replace('orders', 'requests') : aboutTrading;
    const sentence = find('#health');
    sentence.className = `health ${kind}`;
    if (sentence.textContent !== text) sentence.textContent = text;
    const order = ({ role }: Node) => (ROLES.includes(role) ? ROLES.indexOf(role) : ROLES.length);
    const nodes = cluster.nodes.toSorted((one, other) => order(one) - order(other));
    find('#nodes').replaceChildren(
      make('div', { class: 'node titles', role: 'row' }, ...TITLES.map((title) => make('span', { role: 'columnheader' }, title))),
      ...nodes.map((node) => this.row(node, cluster)),
    );
    const { agreed_position: agreed, differ } = cluster.engines;
    const agreement = differ ? `Engines differ: ${differ}` : agreed === null ? 'Engines are not compared yet' : `Engines agree up to position ${quantity(agreed)}`;
    find('#agreement').textContent = `Epoch ${cluster.epoch ?? '–'}. ${agreement}.`;
    this.renderDelay();
  }

  private row(node: Node, cluster: ClusterState) {
    const drawn = make('span', { class: 'history', role: 'cell' });
    drawn.innerHTML = `<svg viewBox="0 0 ${HISTORY_LENGTH} 10" preserveAspectRatio="none" aria-hidden="true">${history(this.marks.get(node.name) ?? [])}</svg>`;
    const cell = (text: string, kind = '') => make('span', { role: 'cell', class: kind }, text);
    const number = (value: number | null | undefined) => cell(value === undefined || value === null ? '' : quantity(value), 'number');
    // Supervisors and followers have no position in the command sequence to compare.
    const hasPosition = ['sequencer', 'engine', 'logger', 'gateway'].includes(node.role);
    return make(
      'div',
      { class: `node ${mark(node, cluster)}`, role: 'row', 'data-name': node.name },
      cell(node.name, 'name'),
      cell(duty(node, cluster, this.recoveries.of(node.name)), 'part'),
      drawn,
      number(hasPosition ? node.epoch : undefined),
      number(hasPosition ? node.position : undefined),
      number(node.behind),
      cell(fullness(node), 'number'),
    );
  }

  private renderDelay() {
    const known = this.delays.filter((delay) => delay !== undefined);
    const last = known.at(-1);
    if (!last) return;
    const max = Math.max(...known.map(({ p99 }) => p99));
    const line = (of: 'p50' | 'p99') => {
      const begin = HISTORY_LENGTH - this.delays.length;
      const points = this.delays.map((delay, at) => delay && `${(begin + at) * 2},${(58 - (delay[of] / max) * 54).toFixed(1)}`);
      return `<polyline class="${of}" points="${points.filter(Boolean).join(' ')}"/>`;
    };
    find('#delay').innerHTML = line('p99') + line('p50');
    find('#delay-note').textContent = delayText(last);
  }

  private renderEvents() {
    const lines = foldEvents(this.events.values()).slice(0, MAX_EVENTS).map(({ event: { time, event, words }, count, since }) => {
      const repeated = count > 1 ? make('small', {}, ` ${count} times since ${clock(since)}`) : undefined;
      return make('li', { class: event }, make('time', {}, clock(time)), make('span', {}, words, repeated));
    });
    find('#happenings').replaceChildren(...lines);
  }
}
