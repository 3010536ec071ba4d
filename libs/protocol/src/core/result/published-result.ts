/**
 * The signal that routers use, decoded from the opened sums of a round, in the canonical form in which it is published
 * and compared (docs/design/protocol.md, "The signal" and "Privacy cost and ledger").
 */
import { type Combination, type DecodedSums, type PartyId } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { readRoundSpans } from '@secagg/schema/internal/layout/spans';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { implausibility, type ImplausibleGroup } from '../../accountability/plausibility';
import { computeRobustResult, type RobustReport } from '../../stored-rounds/groups/robust-result';
import { noiseVariance, withNoise } from '../round/privacy';
import { type OpenedRound, type OpenedSums } from './audited-round';
import { summariseVector, type VectorSummary } from './vector-result';

export interface OpenedResult extends DecodedSums {
  /** Present for a plausible vector round, whose signal has no model–task pairs. */
  readonly vector?: VectorSummary;
  /** The ids of the included routers, sorted. This field and `left_out` are absent if only the sums are known. */
  readonly participants?: readonly string[];
  readonly left_out?: readonly { readonly router: PartyId; readonly reason: 'unusable' | 'group_too_small' }[];
  /** Present only for a stored round whose groups were combined by a median or a trimmed mean. */
  readonly robust?: RobustReport;
  /**
   * Present if no honest fleet could have produced the result, and lists the groups responsible. All model–task pairs
   * are then withheld.
   */
  readonly implausible?: readonly ImplausibleGroup[];
  readonly privacy: {
    readonly unit: PrivacyUnit;
    /** The zCDP cost of the round. Null for a round without noise, which has no privacy guarantee. */
    readonly rho: number | null;
    readonly epsilon: number | null;
    readonly delta: number;
    /**
     * Present for a stored sampled round, whose `epsilon` holds only against parties that do not know which requests were drawn.
     * `drawn_epsilon` applies to a request that is known to be drawn.
     */
    readonly sampling?: { readonly rate: number; readonly drawn_epsilon: number };
  };
}

/** A result computed from the full transcript, which also lists the included and left-out routers. */
export type PublishedResult = OpenedResult & Required<Pick<OpenedResult, 'participants' | 'left_out'>>;

/**
 * Decodes the opened sums into the result. Only a stored round can have several groups or a robust combination.
 *
 * - `participant_count` is the number of contributions in the combined groups, or in all opened groups if none was
 *   combined.
 * - `privacy_budget_used` is the round's epsilon at its delta. It does not depend on the combination, because groups
 *   are disjoint.
 * - `noise_scale` is the standard deviation of the noise on a sample count in the sum of the groups.
 *
 * The last two are absent for a round without noise, which has no privacy guarantee.
 */
export function publishedResult(audited: OpenedRound): PublishedResult;
export function publishedResult(opened: OpenedSums): OpenedResult;
export function publishedResult(audited: OpenedSums): OpenedResult {
  const { round, set, cost } = audited;
  const { combination } = round.config;
  const { groups, robust, implausible, signal, details, withheld, vector } =
    combination === 'sum' ? plainSum(audited) : robustSum(audited, combination);
  return {
    signal,
    details,
    withheld,
    ...(vector ? { vector } : {}),
    ...(set ? { participants: listRouters(set, groups), left_out: set.excluded } : {}),
    ...(robust ? { robust } : {}),
    ...(implausible ? { implausible } : {}),
    privacy: {
      unit: cost.unit,
      rho: finiteOrNull(cost.rho),
      epsilon: finiteOrNull(cost.epsilon),
      delta: cost.delta,
      ...(cost.sampling && { sampling: cost.sampling }),
    },
  };
}

const finiteOrNull = (value: number): number | null => (Number.isFinite(value) ? value : null);

interface Combined extends DecodedSums, Pick<OpenedResult, 'robust' | 'implausible' | 'vector'> {
  /** The groups included in the result. Absent if all groups are included. */
  readonly groups?: ReadonlySet<number>;
}

function plainSum(audited: OpenedSums): Combined {
  const { config, dimension } = audited.round;
  const participants = countContributions(audited);
  const header = buildHeader(audited, participants);
  const implausible = implausibleGroups(audited);
  const empty = { signal: { schema_version: 1 as const, ...header, reward_signals: {} }, details: {} };
  // The total of plausible groups fits in a word. If a group is implausible, the total may not even be an exact
  // integer, so skip decoding.
  if (implausible.length > 0)
    return { ...empty, withheld: config.layout.keys.map((key) => ({ key, reason: 'implausible' })), implausible };
  if (config.layout.vector) return { ...empty, withheld: [], vector: summariseVector(config.layout.vector, audited) };
  return decodeSums(config.layout, sumGroups(audited.sums, dimension), {
    noiseVariance: noiseVariance(config, participants),
    header,
  });
}

function sumGroups(sums: OpenedSums['sums'], dimension: number): Float64Array {
  const total = new Float64Array(dimension);
  for (const { values } of sums) for (let i = 0; i < dimension; i++) total[i] += values[i];
  return total;
}

function robustSum(audited: OpenedSums, combination: Exclude<Combination, 'sum'>): Combined {
  const { signals, ...result } = computeRobustResult(audited, combination, implausibleGroups(audited));
  const groups = new Set(result.robust.combined_groups);
  const header = buildHeader(audited, countContributions(audited, groups) || countContributions(audited));
  return { ...result, signal: { schema_version: 1, ...header, reward_signals: signals }, groups };
}

/** Counts the contributions in the given groups, or in all opened groups. */
const countContributions = ({ sums }: OpenedSums, groups?: ReadonlySet<number>): number =>
  sums.filter(({ group }) => groups?.has(group) ?? true).reduce((count, { size }) => count + size, 0);

/** Returns the sorted ids of the routers in the given groups, or in all opened groups. */
const listRouters = (set: OpenedSums['set'], groups?: ReadonlySet<number>): string[] =>
  (set?.groups ?? [])
    .filter(({ group }) => groups?.has(group) ?? true)
    .flatMap(({ members }) => members.map((entry) => entry.header.router as string))
    .sort();

function buildHeader({ round: { config }, cost }: OpenedSums, participants: number) {
  const samplesScale = config.layout.fields.find((field) => field.name === 'samples')?.scale;
  return {
    aggregation_round: config.round,
    cluster_hash: config.cluster,
    participant_count: participants,
    timestamp: new Date(config.deadline_ms).toISOString(),
    ...(withNoise(config)
      ? {
          privacy_budget_used: cost.epsilon,
          // A vector round has no sample counts.
          ...(samplesScale && { noise_scale: Math.sqrt(noiseVariance(config, participants)) / samplesScale }),
        }
      : {}),
  };
}

/** Serialises a result as `signal.json`. Every party that recomputes the round gets the same bytes. */
export const publishedResultBytes = (result: PublishedResult): Uint8Array =>
  new TextEncoder().encode(`${JSON.stringify(result, null, 2)}\n`);

/** Returns the groups whose sums could not have come from honest routers, in the order in which they were opened. */
const implausibleGroups = ({ round: { config }, set, sums }: OpenedSums): ImplausibleGroup[] =>
  sums.flatMap((sum) => {
    const wrong = implausibility(config, sum);
    return wrong ? [{ group: sum.group, routers: listRouters(set, new Set([sum.group])), ...wrong }] : [];
  });

// The input to the priors model. It is the same for every party that recomputes the round.

/**
 * Extracts the evidence for priors from a verified round.
 * @returns undefined if the round is implausible or is a vector round.
 */
export function roundEvidence(
  audited: OpenedSums,
  result: Pick<OpenedResult, 'signal' | 'details' | 'withheld' | 'privacy'> & { readonly implausible?: unknown },
) {
  if (result.implausible || audited.round.config.layout.vector) return undefined;
  const { signal, details, withheld, privacy } = result;
  const { config, dimension } = audited.round;
  const layout = { keys: config.layout.keys, fields: config.layout.fields };
  return {
    cluster: config.cluster,
    round: config.round,
    timeMs: config.deadline_ms,
    ...readRoundSpans(config),
    participants: signal.participant_count,
    ...(withNoise(config) && privacy.epsilon !== null ? { epsilon: privacy.epsilon } : {}),
    ...(privacy.sampling && { drawnEpsilon: privacy.sampling.drawn_epsilon }),
    layout,
    /** Whether at least one model–task pair is not withheld. */
    isOfUse: Object.keys(signal.reward_signals).length > 0,
    source:
      config.combination === 'sum'
        ? {
            kind: 'sums' as const,
            layout,
            sums: sumGroups(audited.sums, dimension),
            noiseVariance: noiseVariance(config, signal.participant_count),
          }
        : {
            kind: 'result' as const,
            signals: signal.reward_signals,
            details,
            withheld,
            ...(signal.noise_scale === undefined ? {} : { noise: signal.noise_scale }),
          },
  };
}
