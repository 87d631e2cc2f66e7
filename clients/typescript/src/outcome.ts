// Decides from the failed attempts of a request whether it may have been executed, and whether to repeat it.

import type { Problem } from './types.js';

/**
 * The codes of Node.js's errors that arise while connecting or in the TLS handshake, before a request is sent. Errors about malformed
 * TLS records are not among them, because those can also follow a request. A browser never tells why a request has failed.
 */
const NOT_CONNECTED = [
  /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/,
  /CERT|CRL|^(UNABLE_TO_VERIFY_LEAF_SIGNATURE|INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED|HOSTNAME_MISMATCH)$/,
  /^ERR_SSL_.*(HANDSHAKE_FAILURE|PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL|NO_APPLICATION_PROTOCOL|UNRECOGNIZED_NAME|UNKNOWN_CA)$/,
];
/** Only this text distinguishes a reset during the handshake from a later one. */
const RESET_IN_HANDSHAKE = 'before secure TLS connection was established';

export const unknown = (detail: string): Problem => ({ status: 504, code: 'outcomeUnknown', detail });
export const notExecuted = (detail: string): Problem => ({ status: 503, code: 'exchangeUnreachable', detail });
export const isDayEnded = (problem?: { code: string } | null) => problem?.code === 'tradingDayEnded';

/** Classifies an error that `fetch` has thrown. */
export function networkProblem(address: string, error: unknown): Problem {
  const cause = (error as Error | undefined)?.cause ?? error ?? {};
  const { code = '', message = '', syscall } = cause as { code?: string; message?: string; syscall?: string };
  const isUnsent = syscall === 'connect' || message.includes(RESET_IN_HANDSHAKE) || NOT_CONNECTED.some((codes) => codes.test(code));
  return (isUnsent ? notExecuted : unknown)(`${address}: ${message || code}`);
}

/** What is known of one request. */
export class Attempts {
  inDoubt = false;

  constructor(private readonly request: { isWrite: boolean; isLedger: boolean; isRepeatable: boolean }) {}

  /** Takes the problem of an attempt, and says whether another one is of no use. */
  isOver({ status, code }: Problem): boolean {
    const isTurnedAway = [408, 429, 503].includes(status);
    const isOpen = !isTurnedAway && (status >= 500 || code === 'requestInProgress');
    this.inDoubt ||= isOpen && this.request.isWrite;
    // The ledger remembers a rejection under its id. That of an order leaves the key free, so an earlier attempt can still succeed.
    if (this.request.isLedger && !isOpen && [409, 422].includes(status)) this.inDoubt = false;
    return !(isTurnedAway || (isOpen && this.request.isRepeatable));
  }
}
