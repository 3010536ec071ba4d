/** Decides which fields of an observation a stored row's body contains. */
import { type RewardObservation } from '@secagg/schema';

/** The body contains no other field. Keyed hashes of the requester and of the request's id are stored separately. */
const STORED_FIELDS = [
  'model',
  'task',
  'success',
  'latency_s',
  'quality',
  'cost_usd',
  'tokens',
  'output_tokens',
  'cache_read_tokens',
  'cache_write_tokens',
  'reasoning_tokens',
] as const satisfies readonly (keyof RewardObservation)[];

/** An observation as the store holds it, without its requester and ids. */
export type HeldObservation = Pick<RewardObservation, (typeof STORED_FIELDS)[number]>;

const storedFields: ReadonlySet<string> = new Set(STORED_FIELDS);
const isStored = (field: string): field is keyof HeldObservation => storedFields.has(field);

/**
 * Returns the JSON of the stored fields, in the order in which the observation has them. The result for an existing
 * observation must never change, because ../links/accepted-batches.ts recognises a retried batch by the digest of its
 * bodies.
 */
export function encodeBody(observation: HeldObservation): string {
  const body: Partial<Record<keyof HeldObservation, unknown>> = {};
  for (const field of Object.keys(observation)) if (isStored(field)) body[field] = observation[field];
  return JSON.stringify(body);
}
