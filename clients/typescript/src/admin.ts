// The calls of the administration API for contracts. Written by clients/generate.py. Do not edit.

import { type CallOptions, Transport } from './transport.js';
import type * as api from './admin-types.js';

/** Lists, ends and settles contracts. It takes the `admin` addresses of web nodes, and an operator's key as the token. */
export class AdminClient extends Transport {
  /** Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap. */
  listContract(body: api.ListContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'listContract', method: 'POST', path: `/admin/v1/contracts`, body }, options);
  }
  /** Stops trading in a contract for good and cancels its orders, or changes when that happens. */
  endContract(body: api.EndContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'endContract', method: 'POST', path: `/admin/v1/contracts/end`, body }, options);
  }
  /** Names the final price of a contract that has ended, and pays its positions. A repetition changes nothing. */
  settleContract(body: api.SettleContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'settleContract', method: 'POST', path: `/admin/v1/contracts/settle`, body }, options);
  }
}
