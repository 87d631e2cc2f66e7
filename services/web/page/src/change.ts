// The dialog in which an open order is changed.

import { client, hasStatus, rejectedField, showOutcome, type Order } from './api';
import { isTrailing, nameStopLoss, percent, typedDistance, typedPercent } from './conditions';
import { find } from './dom';
import { typedDecimal } from './format';

const FIELDS = ['price', 'stopPrice', 'quantity', 'stopLossPrice', 'stopLossLimit', 'trailingTicks', 'trailingBasisPoints'] as const;

/** The value of a field as text, or `null` if this order has no such field that can be changed. */
function changeable(order: Order, name: (typeof FIELDS)[number]): string | null {
  const isFixed = name === 'stopPrice' ? isTrailing(order) : name.startsWith('stopLoss') && order.stopLossTriggered;
  if (name === 'trailingBasisPoints' && order.trailingBasisPoints) return percent(order.trailingBasisPoints);
  return isFixed ? null : (order[name]?.toString() ?? null);
}

export class ChangeDialog {
  private order?: Order;
  private readonly dialog = find<HTMLDialogElement>('#change-order');
  private readonly form = find<HTMLFormElement>('#change-form');

  constructor() {
    this.form.addEventListener('submit', (event) => {
      event.preventDefault();
      void this.submit();
    });
    find('#change-close').addEventListener('click', () => this.dialog.close());
  }

  private field(name: string) {
    return this.form.elements.namedItem(name) as HTMLInputElement;
  }

  /** `summary` names the order. */
  open(order: Order, summary: string) {
    this.order = order;
    nameStopLoss('change-', order.side);
    find('#change-what').textContent = `${summary}. A lower quantity keeps the order's place in the queue, any other change does not.`;
    for (const name of FIELDS) {
      const field = this.field(name);
      const value = changeable(order, name);
      field.value = value?.includes('.') ? value.replace(/0+$/, '').replace(/\.$/, '') : (value ?? '');
      field.defaultValue = field.value;
      field.removeAttribute('aria-invalid');
      field.disabled = value === null;
      (field.parentElement as HTMLElement).hidden = value === null;
    }
    find('#change-conditions').hidden = !isTrailing(order) && order.stopLossTriggered !== false;
    find('#change-answer').textContent = '';
    this.dialog.showModal();
    this.field(order.price ? 'price' : 'quantity').select();
  }

  private async submit() {
    const { order } = this;
    if (!order) return;
    const changed = FIELDS.map((name) => this.field(name)).filter((field) => !field.disabled && field.value.trim() !== field.defaultValue);
    if (changed.length === 0) return this.dialog.close();
    const readers: Record<string, (text: string) => unknown> = { trailingTicks: typedDistance, trailingBasisPoints: typedPercent };
    const body = Object.fromEntries(changed.map(({ name, value }) => [name, (readers[name] ?? typedDecimal)(value)]));
    const button = find<HTMLButtonElement>('#change-submit');
    button.disabled = true;
    const error = await showOutcome(find('#change-answer'), async () => {
      // A change states the new values, so a second press has the same effect even under a new key.
      await client().changeOrder(order.id, body).catch((error: unknown) => {
        throw hasStatus(error, 404) ? new Error('This order was entered with another key: cancel it, and enter a new one.') : error;
      });
      return 'Changed.';
    });
    button.disabled = false;
    if (!error) return this.dialog.close();
    const rejected = rejectedField(error);
    if (rejected) this.form.querySelector(`[name=${CSS.escape(rejected)}]`)?.setAttribute('aria-invalid', 'true');
  }
}
