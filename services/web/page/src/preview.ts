// What an order in a contract would cost and pay, according to the exchange's dry run.

import { causeText, OutcomeUnknown, request, type NewOrder } from './api';

export interface Preview {
  filledQuantity: string;
  remainingQuantity: string;
  fee: string;
  contract: { cost: string; payout: string; proceeds: string };
}

export const dryRun = (order: NewOrder) =>
  request<Preview>('POST', '/v1/order', { ...order, dryRun: true }).catch((error: unknown) => {
    // The client takes every POST for a write, but a dry run has no outcome to be in doubt about.
    throw error instanceof OutcomeUnknown ? new Error(causeText(error.detail)) : error;
  });

/** Milliseconds between two dry runs, so that typing and a busy book do not use up the key's rate. */
const PAUSE = 400;

export class Previews {
  /** The result for the order that is followed. It is never that of an earlier input. */
  result?: { preview?: Preview; error?: unknown };
  private order?: NewOrder;
  private isLoading = false;
  private isOutdated = false;

  constructor(private readonly onChange: () => void) {}

  /** Follows this order from now on, or none. */
  follow(order: NewOrder | undefined) {
    if (JSON.stringify(order) === JSON.stringify(this.order)) return;
    this.order = order;
    this.result = undefined;
    void this.refresh();
  }

  /** Repeats the dry run, because the book or the account has changed. Changes that come meanwhile cause one further request. */
  async refresh() {
    this.isOutdated = true;
    if (this.isLoading) return;
    this.isLoading = true;
    while (this.isOutdated && this.order) {
      this.isOutdated = false;
      const order: NewOrder = this.order;
      const result = await dryRun(order).then(
        (preview) => ({ preview }),
        (error: unknown) => ({ error }),
      );
      if (order === this.order) this.result = result;
      this.onChange();
      await new Promise((resolve) => setTimeout(resolve, PAUSE));
    }
    this.isLoading = false;
  }
}
