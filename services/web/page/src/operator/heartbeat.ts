// Requests the overview every second, apart from the view, so that the page knows how old its data is even while a request hangs.

import { hasStatus } from '../api';
import { showFreshness } from '../freshness';
import { admin } from './admin';
import type { Overview } from './overview';

const INTERVAL = 1_000;
/** Milliseconds without an answer after which the data counts as old. */
const OLD_AFTER = 3_000;
const CHECK_INTERVAL = 250;

export class Heartbeat {
  /** The latest overview, while an operator is signed in. */
  state?: Overview;
  private heardAt = 0;
  private pending = 0;
  /** Counts the requests, so that a late answer does not replace a newer one or outlive its sign-in. */
  private sent = 0;
  private applied = 0;

  constructor(
    private readonly onState: (state: Overview) => void,
    private readonly onRecovery: () => void,
    private readonly onDenied: (error: unknown) => void,
  ) {
    setInterval(() => this.pending > 0 || document.hidden || void this.refresh(), INTERVAL);
    setInterval(() => this.check(), CHECK_INTERVAL);
  }

  /** Requests the first overview, and throws if that fails. */
  async start() {
    const own = ++this.sent;
    const state = await admin<Overview>('GET', 'overview');
    if (own < this.applied) return;
    const wasOld = this.state !== undefined && Date.now() - this.heardAt > OLD_AFTER;
    [this.state, this.heardAt, this.applied] = [state, Date.now(), own];
    this.check();
    this.onState(state);
    if (wasOld) this.onRecovery();
  }

  stop() {
    [this.state, this.applied] = [undefined, ++this.sent];
  }

  async refresh() {
    if (!this.state) return;
    this.pending += 1;
    await this.start().catch((error: unknown) => this.state && hasStatus(error, 401) && this.onDenied(error));
    this.pending -= 1;
  }

  private check() {
    if (!this.state) return;
    const age = Date.now() - this.heardAt;
    showFreshness(age > OLD_AFTER ? 'old' : this.state.current ? 'live' : 'behind', Math.floor(age / 1_000));
  }
}
