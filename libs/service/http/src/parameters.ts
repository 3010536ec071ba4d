/** Schemas and parsers for path and query parameters. */
import { type MemberIndex, type RoundNumber, SecaggError } from '@secagg/schema';
import { missingFieldMessage } from '@secagg/schema/internal/input';
import { clusterHash, maxCommittee, partyId } from '@secagg/schema/internal/messages/fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { type Parameters } from './operation';

/** The maximum wait for a long poll, chosen to be below common proxy idle timeouts. */
export const MAX_WAIT_MS = 55_000;

/** Parses unsigned decimal digits as an integer within a range. */
export const integerText = (min: number, max: number) => {
  const error = `must be an integer from ${min} to ${max}`;
  return z
    .string({ error })
    .regex(/^\d{1,16}$/, { error })
    .transform(Number)
    .pipe(z.int({ error }).min(min, { error }).max(max, { error }));
};

/** Parses `true` or `false`. Defaults to false. */
export const flagParameter = z
  .enum(['true', 'false'], { error: 'must be true or false' })
  .default('false')
  .transform((text) => text === 'true')
  .pipe(z.boolean());

export const clusterParameter = clusterHash.describe('The hash of a cluster in the fleet policy.');
export const roundParameter = integerText(1, Number.MAX_SAFE_INTEGER) as z.ZodType<number> as z.ZodType<RoundNumber>;
export const roundParameters = { cluster: clusterParameter, round: roundParameter };
/** Returns the path and parameters for a resource under a cluster. */
export const ofCluster = (below: string) => ({
  path: `/v1/clusters/:cluster${below}`,
  params: { cluster: clusterParameter },
});
/** Returns the path and parameters for a resource under a round. */
export const ofRound = (below: string) => ({
  path: `/v1/clusters/:cluster/rounds/:round${below}`,
  params: roundParameters,
});
export const memberParameter = integerText(0, maxCommittee - 1) as z.ZodType<number> as z.ZodType<MemberIndex>;
export const partyParameter = partyId;

/**
 * A wait in milliseconds. Values above {@link MAX_WAIT_MS} are capped rather than rejected, because clients poll again.
 */
export const waitParameter = (byDefault: number) =>
  integerText(0, DAY_MS)
    .overwrite((ms) => Math.min(MAX_WAIT_MS, ms))
    .default(byDefault)
    .describe(`Maximum time to wait, in milliseconds. Capped at ${MAX_WAIT_MS}.`);

export const invalid = (path: string, what: string): SecaggError =>
  new SecaggError('invalid', `${path}: ${what}`, { path });

/** Parses a query. Throws `invalid` for the first parameter that is unknown, repeated or out of range. */
export function parseQuery(schemas: Parameters, query: URLSearchParams): Readonly<Record<string, unknown>> {
  if (query.size === 0) return parseParameters(schemas, {});
  for (const name of query.keys()) {
    if (!Object.hasOwn(schemas, name)) throw invalid(name.slice(0, 80), 'is not a known parameter');
    if (query.getAll(name).length > 1) throw invalid(name, 'is given more than once');
  }
  return parseParameters(schemas, Object.fromEntries(query));
}

/** Parses parameters. Throws `invalid` for the first one that fails validation. */
export function parseParameters(
  schemas: Parameters,
  texts: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const values: Record<string, unknown> = {};
  for (const [name, schema] of Object.entries(schemas)) {
    const result = schema.safeParse(texts[name], missingFieldMessage);
    if (!result.success) throw invalid(name, result.error.issues[0].message);
    values[name] = result.data;
  }
  return values;
}

/** Returns the query parameters of a request target, which may be empty. */
export const extractQuery = (url: string): URLSearchParams =>
  new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?') + 1) : '');
