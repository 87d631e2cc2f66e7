// The calls of the administration API for contracts. Written by clients/generate.py. Do not edit.

import { type CallOptions, Transport } from './transport.js';
import type * as api from './admin-types.js';

/** Lists, ends and settles contracts and events. It takes the `admin` addresses of web nodes, and an operator's key as the token. */
export class AdminClient extends Transport {
  /** Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap. */
  listContract(body: api.ListContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'listContract', method: 'POST', path: `/admin/v1/contracts`, body }, options);
  }
  /** Lists many contracts with one approval: all of them, or none. */
  listContracts(body: api.ListContracts, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'listContracts', method: 'POST', path: `/admin/v1/contracts/bulk`, body }, options);
  }
  /** Adds a dated clarification to the rules. It cannot be changed. */
  clarifyContract(body: api.ClarifyContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'clarifyContract', method: 'POST', path: `/admin/v1/contracts/clarify`, body }, options);
  }
  /** Stops trading for good and cancels the orders, or changes when that happens. */
  endContract(body: api.EndContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'endContract', method: 'POST', path: `/admin/v1/contracts/end`, body }, options);
  }
  /** Lists an event: contracts of which at most one wins. All of them open, or none. */
  listEvent(body: api.ListEvent, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'listEvent', method: 'POST', path: `/admin/v1/contracts/events`, body }, options);
  }
  /** Halts trading, and holds the payment of an announced result. */
  haltContract(body: api.HaltContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'haltContract', method: 'POST', path: `/admin/v1/contracts/halt`, body }, options);
  }
  /**  */
  listPositions(parameters: { symbol?: string; participant?: string; limit?: number; after?: string } = {}, options?: CallOptions): Promise<api.ContractPositions> {
    return this.call({ name: 'listPositions', method: 'GET', path: `/admin/v1/contracts/positions`, query: { symbol: parameters.symbol, participant: parameters.participant, limit: parameters.limit, after: parameters.after } }, options);
  }
  /** Ends a halt. An announced result starts its wait again. */
  resumeContract(body: api.ResumeContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'resumeContract', method: 'POST', path: `/admin/v1/contracts/resume`, body }, options);
  }
  /** Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then, another result replaces this one and waits again. A repetition changes nothing. */
  settleContract(body: api.SettleContract, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'settleContract', method: 'POST', path: `/admin/v1/contracts/settle`, body }, options);
  }
  /** Announces many results with one approval: all of them, or none. */
  settleContracts(body: api.SettleContracts, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'settleContracts', method: 'POST', path: `/admin/v1/contracts/settle/bulk`, body }, options);
  }
  /** Withdraws an announced result before it pays, with those of the other outcomes of its event. One operator is enough. */
  stopResult(body: api.StopResult, options?: CallOptions): Promise<api.Outcome> {
    return this.call({ name: 'stopResult', method: 'POST', path: `/admin/v1/contracts/stop`, body }, options);
  }
}
