// The dialog in which an open order is changed.

import { client, hasStatus, type Order } from './api';
import { isTrailing, nameStopLoss, percent, typedDistance, typedPercent } from './conditions';
import { flipped, type Wording } from './contracts';
import { find } from './dom';
import { clearAnswer, clearFaults, FieldError, prefill, showOutcome } from './entry';
import { parsed, typedDecimal } from './format';

const FIELDS = ['price', 'stopPrice', 'quantity', 'stopLossPrice', 'stopLossLimit', 'trailingTicks', 'trailingBasisPoints'] as const;

/** The value of a field as text, or `null` if this order has no such field that can be changed. */
function changeable(order: Order, name: (typeof FIELDS)[number]): string | null {
  const isFixed = name === 'stopPrice' ? isTrailing(order) || order.triggered : name.startsWith('stopLoss') && order.stopLossTriggered;
  if (name === 'trailingBasisPoints' && order.trailingBasisPoints) return percent(order.trailingBasisPoints);
  return isFixed ? null : (order[name]?.toString() ?? null);
}

/** The exchange sees only the price of Yes, so it could not say what is wrong with a price of No. */
function typedPriceOfNo(text: string): string {
  const typed = typedDecimal(text);
  if (!(parsed(typed)?.gt(0) && parsed(typed)?.lt(1))) throw new FieldError('price', 'must be above 0 and below 1');
  return flipped(typed);
}

export class ChangeDialog {
  private order?: Order;
  private isNo = false;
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

  open(order: Order, { summary, answer }: Wording) {
    [this.order, this.isNo] = [order, answer === 'No'];
    find('#change-price-name').textContent = answer ? `Price of ${answer}` : 'Price';
    nameStopLoss('change-', order.side);
    find('#change-what').textContent = `${summary}. A lower quantity keeps the order's place in the queue, any other change does not.`;
    for (const name of FIELDS) {
      const field = this.field(name);
      const value = name === 'price' && this.isNo && order.price ? flipped(order.price) : changeable(order, name);
      prefill(field, value?.includes('.') ? value.replace(/0+$/, '').replace(/\.$/, '') : (value ?? ''));
      field.disabled = value === null;
      (field.parentElement as HTMLElement).hidden = value === null;
    }
    find('#change-conditions').hidden = !isTrailing(order) && order.stopLossTriggered !== false;
    clearFaults(this.form);
    clearAnswer(find('#change-answer'));
    this.dialog.showModal();
    this.field(order.price ? 'price' : 'quantity').select();
  }

  private async submit() {
    const [{ order }, button] = [this, find<HTMLButtonElement>('#change-submit')];
    if (!order || !this.dialog.open || button.disabled) return;
    const changed = FIELDS.map((name) => this.field(name)).filter((field) => !field.disabled && field.value.trim() !== field.defaultValue);
    if (changed.length === 0) return this.dialog.close();
    const readers: Record<string, (text: string) => unknown> = { trailingTicks: typedDistance, trailingBasisPoints: typedPercent, ...(this.isNo && { price: typedPriceOfNo }) };
    button.disabled = true;
    const isChanged = await showOutcome(find('#change-answer'), async () => {
      const body = Object.fromEntries(changed.map(({ name, value }) => [name, (readers[name] ?? typedDecimal)(value)]));
      // A change states the new values, so a second press has the same effect even under a new key.
      await client().changeOrder(order.id, body).catch((error: unknown) => {
        throw hasStatus(error, 404) ? new Error('This order was entered with another key: cancel it, and enter a new one.') : error;
      });
      return 'Changed.';
    });
    button.disabled = false;
    if (isChanged && this.order === order) this.dialog.close();
  }
}
