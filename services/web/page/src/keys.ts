// API keys, as their owners and operators see them.

import type { Field } from './fields';
import { dateTime } from './format';
import { actions, badge, button, table } from './parts';

export interface Key {
  id: string;
  scopes: string[];
  expireTime: number | null;
  revoked: boolean;
}

export const SCOPES = ['read', 'trade', 'transfer', 'withdraw', 'manage', 'keys'];

export const keyFields = (options: string[], value: string[]): Field[] => [
  { name: 'scopes', label: 'Scopes', kind: 'checks', options, value },
  { name: 'expireTime', label: 'Expires (optional)', kind: 'time', isOptional: true },
];

export const REVOKING = 'It stops working at once, and cannot be restored. Its open orders stay.';

/** `own` is the id of the key that is signed in. */
export function keyTable(keys: Key[], revoke: ((key: Key) => void) | undefined, own?: string): HTMLElement {
  const row = (key: Key) => {
    const state = key.revoked ? 'revoked' : key.expireTime !== null && key.expireTime <= Date.now() ? 'expired' : 'active';
    return [
      key.id === own ? `${key.id} (this one)` : key.id,
      key.scopes.join(', '),
      key.expireTime === null ? 'never' : dateTime(key.expireTime),
      badge(state, state === 'active' ? 'good' : 'plain'),
      revoke && state === 'active' ? actions(button('Revoke', () => revoke(key), `key ${key.id}`)) : undefined,
    ];
  };
  return table(['Key', 'Scopes', 'Expires', 'State', ''], keys.map(row), 'There are no keys.');
}
