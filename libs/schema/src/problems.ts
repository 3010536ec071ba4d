/**
 * Every error has a stable code, which appears in logs, metrics and HTTP problems (RFC 9457). Scripts can rely on the
 * codes, which are never renamed, but not on the titles.
 */
export const problems = {
  // Requests and encodings
  malformed: { status: 400, title: 'The message cannot be decoded', metric: 'validation_error' },
  not_canonical: { status: 400, title: 'The encoding is not canonical', metric: 'validation_error' },
  too_large: { status: 413, title: 'The message is too large', metric: 'validation_error' },
  too_slow: { status: 408, title: 'The request timed out', metric: 'overloaded' },
  method_not_allowed: { status: 405, title: 'The method is not allowed', metric: 'validation_error' },
  invalid: { status: 422, title: 'A field is invalid', metric: 'validation_error' },
  unsupported_suite: {
    status: 422,
    title: 'The suite or protocol version is not supported',
    metric: 'validation_error',
  },
  // Authentication and authorisation
  bad_token: { status: 401, title: 'The bearer token is missing or invalid', metric: 'unauthorized' },
  foreign_request: {
    status: 403,
    title: 'The request is for another host or from another origin',
    metric: 'unauthorized',
  },
  unknown_party: { status: 403, title: 'The party is not known to this fleet', metric: 'unauthorized' },
  bad_certificate: { status: 403, title: 'The certificate is not valid', metric: 'unauthorized' },
  bad_signature: { status: 403, title: 'The signature is not valid', metric: 'unauthorized' },
  wrong_role: { status: 403, title: 'The party does not have the required role', metric: 'unauthorized' },
  expired: { status: 403, title: 'The certificate has expired or is not yet valid', metric: 'expired' },
  excluded: { status: 403, title: 'The party is excluded for proven misbehaviour', metric: 'excluded' },
  revoked: { status: 403, title: 'The certificate was revoked', metric: 'revoked' },
  // Rounds and epochs
  no_round: { status: 404, title: 'The round does not exist', metric: 'stale_round' },
  stale_round: { status: 409, title: 'The round has finished or been superseded', metric: 'stale_round' },
  round_open: { status: 409, title: 'Another round of the cluster is open', metric: 'policy' },
  round_full: { status: 409, title: 'The round is full', metric: 'stale_round' },
  wrong_config: {
    status: 409,
    title: 'The message is for a different round configuration',
    metric: 'validation_error',
  },
  wrong_epoch: { status: 409, title: 'The message is for a different epoch', metric: 'stale_round' },
  wrong_group: { status: 422, title: 'The group differs from the assigned group', metric: 'validation_error' },
  wrong_digest: {
    status: 422,
    title: 'A part does not match its digest in the signed header',
    metric: 'validation_error',
  },
  duplicate: { status: 409, title: 'The party has already sent a different message', metric: 'duplicate' },
  no_seat: { status: 409, title: 'The party has no seat in the epoch', metric: 'committee_unavailable' },
  bad_proposal: {
    status: 409,
    title: 'The proposed set does not match the headers and reports',
    metric: 'validation_error',
  },
  already_voted: {
    status: 409,
    title: 'The member has already cast a different vote in this round',
    metric: 'validation_error',
  },
  no_decision: { status: 409, title: 'The committee has not reached a decision', metric: 'validation_error' },
  bad_proof: { status: 422, title: 'The proof is not valid', metric: 'validation_error' },
  wrong_answer: { status: 422, title: 'An answer does not match the signed hash', metric: 'recovery_failed' },
  // Outcomes
  insufficient_participants: { status: 409, title: 'Too few participants', metric: 'insufficient_participants' },
  committee_unavailable: {
    status: 503,
    title: 'Too few committee members are available',
    metric: 'committee_unavailable',
  },
  recovery_failed: { status: 500, title: 'The sum could not be recovered', metric: 'recovery_failed' },
  policy: { status: 403, title: 'The fleet policy or a local limit is violated', metric: 'policy' },
  budget_exhausted: { status: 403, title: 'The remaining privacy budget is insufficient', metric: 'budget_exhausted' },
  quarantined: {
    status: 403,
    title: 'The router is quarantined because it sent an invalid input',
    metric: 'quarantined',
  },
  slot_missed: { status: 409, title: 'The contribution was not ready in time', metric: 'slot_missed' },
  cannot_open: { status: 422, title: 'A sealed box cannot be decrypted', metric: 'validation_error' },
  stale_documents: {
    status: 503,
    title: 'The policy and roster may be out of date',
    metric: 'stale_documents',
  },
  // General service errors
  not_found: { status: 404, title: 'Not found', metric: 'validation_error' },
  unavailable: { status: 503, title: 'Service unavailable', metric: 'unavailable' },
  overloaded: { status: 429, title: 'Too many requests', metric: 'overloaded' },
  internal: { status: 500, title: 'Internal error', metric: 'internal' },
} as const satisfies Record<string, { status: number; title: string; metric: string }>;

export type ProblemCode = keyof typeof problems;

/**
 * An error with a stable code. `details` must never contain a secret or a value from a contribution.
 * @example
 * ```ts
 * import { parseSignal, SecaggError } from '@secagg/schema';
 *
 * try {
 *   parseSignal({ schema_version: 1 });
 * } catch (error) {
 *   if (error instanceof SecaggError) console.log(error.code, error.details.path);
 * }
 * ```
 */
export class SecaggError extends Error {
  override readonly name = 'SecaggError';
  /** A copy of the details passed to the constructor, so later additions affect only this error. */
  readonly details: { party?: string; round?: number; path?: string; [key: string]: unknown };

  constructor(
    readonly code: ProblemCode,
    message: string,
    details: SecaggError['details'] = {},
  ) {
    super(message);
    this.details = { ...details };
  }
}

/** Returns the result of `run`, or undefined if it throws a {@link SecaggError}. Other errors propagate. */
export function unlessRefused<T>(run: () => T): T | undefined {
  try {
    return run();
  } catch (error) {
    if (error instanceof SecaggError) return undefined;
    throw error;
  }
}
