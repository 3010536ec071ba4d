/**
 * Compares the terms of two policies on which a member's guarantee relies, and which no setting of its node enforces.
 * accepted-terms.ts has three further terms, which earlier releases state only in `privacy.txt`.
 */
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { DEFAULT_MEASURES, HOUR_MS } from '@secagg/schema/internal';
import * as z from 'zod';

/** Null means that the policy has no such limit. */
const limit = z.number().nullable();

/** A term is absent if it is unknown, as in the records of releases before 0.18.0. */
export const reliedTermsSchema = z
  .object({
    threshold: z.int(),
    candidates: z.array(z.string()),
    readers: z.enum(['members', 'anyone']),
    max_per_organisation: limit,
    assumed_colluders: z.int(),
    min_participants: z.int(),
    period_hours: z.number(),
    max_epoch_hours: z.number(),
    freshness_hours: limit,
    allows_x25519: z.boolean(),
    has_proofs: z.boolean(),
    measures: z.array(z.string()),
    requests_per_pair: limit,
    scores_per_pair: limit,
  })
  .partial();
export type ReliedTerms = z.infer<typeof reliedTermsSchema>;

export function getReliedTerms(policy: FleetPolicy, cluster: ClusterPolicy): Required<ReliedTerms> {
  const { committee, freshness } = policy;
  const pairs = cluster.layout?.pairs;
  // Without a signed layout, the coordinator can collect any of these measures.
  const measures: string[] = cluster.layout?.measures.filter((measure) => measure !== 'speed') ?? DEFAULT_MEASURES;
  return {
    threshold: committee.threshold,
    candidates: committee.candidates,
    readers: policy.readers ?? 'anyone',
    max_per_organisation: committee.max_per_organisation ?? null,
    assumed_colluders: cluster.min_assumed_colluders,
    min_participants: cluster.min_participants_per_group,
    period_hours: (cluster.periods?.min_ms ?? 0) / HOUR_MS,
    max_epoch_hours: committee.max_epoch_ms / HOUR_MS,
    freshness_hours: freshness ? (freshness.max_age_ms + freshness.grace_ms) / HOUR_MS : null,
    allows_x25519: policy.sealing_suites.includes('hpke-x25519-sha256-aes256gcm'),
    has_proofs: pairs?.proofs ?? cluster.verified_inputs !== undefined,
    measures,
    requests_per_pair: pairs?.max_requests ?? null,
    scores_per_pair: measures.includes('quality') ? (pairs?.max_scores ?? pairs?.max_requests ?? null) : 0,
  };
}

export interface WeakerTerm {
  /** The option of `secagg fleet policy` or `secagg fleet upgrade` that sets the term. */
  readonly option: string;
  /** A clause that states the term before and after the change. */
  readonly change: string;
}

type Values = Required<ReliedTerms>;
type Comparison = (earlier: ReliedTerms, active: Values) => WeakerTerm[];

/** @param describe returns false unless the active value is weaker */
const defineTerm =
  <Name extends keyof Values>(
    name: Name,
    option: string,
    describe: (earlier: Values[Name], active: Values[Name]) => string | false,
  ): Comparison =>
  (earlier, active) => {
    const change = earlier[name] !== undefined && describe(earlier[name] as Values[Name], active[name]);
    return change ? [{ option, change }] : [];
  };

const format = (value: number | null): string =>
  value === null ? 'any number of' : String(Number(value.toPrecision(7)));

/** Describes an upper limit that has risen or was removed. */
const raises =
  (subject: string, unit: string) =>
  (earlier: number | null, active: number | null): string | false =>
    (active ?? Infinity) > (earlier ?? Infinity) &&
    `${subject} ${format(active)} ${unit} instead of ${format(earlier)}`;

/** Every revocation can lower the minimum of a round by one, which matters only in a small fleet. */
const NOTABLE_MINIMUM_SHARE = 0.9;

const COMPARISONS: readonly Comparison[] = [
  defineTerm(
    'threshold',
    '--threshold',
    (earlier, active) =>
      active < earlier &&
      `the committee's threshold is ${active} instead of ${earlier}, so fewer colluding members can read your totals`,
  ),
  defineTerm(
    'readers',
    '--readers',
    (earlier, active) =>
      earlier === 'members' && active === 'anyone' && 'anyone who reaches the coordinator can read the results',
  ),
  defineTerm('max_per_organisation', '--max-per-organisation', raises('one organisation can have', 'committee seats')),
  defineTerm(
    'assumed_colluders',
    '--assumed-colluders',
    (earlier, active) => active < earlier && `the noise allows for ${active} colluding routers instead of ${earlier}`,
  ),
  defineTerm(
    'min_participants',
    '--min-participants',
    (earlier, active) =>
      active <= NOTABLE_MINIMUM_SHARE * earlier && `a sum needs only ${active} routers instead of ${earlier}`,
  ),
  defineTerm(
    'period_hours',
    '--every-s',
    (earlier, active) =>
      active < earlier && `a sum needs to cover only ${format(active)} hours instead of ${format(earlier)}`,
  ),
  defineTerm('max_epoch_hours', '--max-epoch-hours', raises("the committee's keys can last", 'hours')),
  defineTerm('freshness_hours', '--freshness-hours', raises('the coordinator can hide a revocation for', 'hours')),
  defineTerm(
    'allows_x25519',
    '--sealing',
    (earlier, active) => active && !earlier && 'contributions no longer need post-quantum encryption',
  ),
  defineTerm(
    'has_proofs',
    '--verified-inputs',
    (earlier, active) => earlier && !active && 'routers no longer prove that their contributions are valid',
  ),
  defineTerm('measures', '--measures', (earlier, active) => {
    const added = active.filter((measure) => !earlier.includes(measure));
    return added.length > 0 && `rounds also collect ${added.join(' and ')}`;
  }),
  defineTerm('requests_per_pair', '--requests-per-pair', raises('one router can supply', 'requests per pair')),
  defineTerm('scores_per_pair', '--max-scores-per-pair', raises('one router can supply', 'scores per pair')),
];

/**
 * Lists each term that is weaker than in one of the earlier policies.
 * @param stated the earlier terms. If several are stronger, the first of them is named.
 */
export const listWeakerTerms = (stated: readonly ReliedTerms[], active: Values): WeakerTerm[] =>
  COMPARISONS.flatMap((compare) => stated.flatMap((earlier) => compare(earlier, active)).slice(0, 1));

/** Names the candidates that the active terms add and remove, or returns undefined if no earlier terms differ. */
export function describeChangedCandidates(stated: readonly ReliedTerms[], active: Values): string | undefined {
  const earlier = stated.flatMap(({ candidates }) => (candidates ? [new Set(candidates)] : []));
  const added = active.candidates.filter((id) => earlier.some((candidates) => !candidates.has(id)));
  const removed = [...new Set(earlier.flatMap((candidates) => [...candidates]))].filter(
    (id) => !active.candidates.includes(id),
  );
  const changes = [
    ...(added.length > 0 ? [`now include ${added.join(', ')}`] : []),
    ...(removed.length > 0 ? [`no longer include ${removed.join(', ')}`] : []),
  ];
  return changes.length > 0 ? `the committee's candidates ${changes.join(', and ')}` : undefined;
}
