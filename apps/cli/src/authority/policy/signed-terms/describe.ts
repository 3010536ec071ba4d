/**
 * The texts that explain a cluster's signed terms to operators and owners: what the cluster publishes, how far its sums
 * hide each router's totals, and what a change of the terms requires.
 */
import { isDeepStrictEqual } from 'node:util';
import { unitsToRho } from '@secagg/dp-noise/internal';
import { describeMissingPeriods } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { formatDuration, getSignedBounds, ROWS_PER_NODE } from '@secagg/schema/internal';
import { warnAboutQuotaSwitch } from '../owners/quotas';
import { warnAboutScoreLimitSwitch } from '../owners/score-limit';

const LONE_EXPOSURE =
  'The policy has no minimum of routers per pair, so a sum reveals a router that alone uses a model or task. It can ' +
  'also reveal a router that alone omits quality or cost, or alone occupies a range of latency, price or speed.';

const MEASURE_EXPOSURE =
  'If only one or two routers report a measure for a model, their averages can be read: by every member if there is ' +
  'one, and by each other if there are two. This is usual for quality if few members report scores. A node usually ' +
  'shows the note dominates_measure afterwards, but a missing note guarantees nothing.';

const ABSENCE_EXPOSURE =
  'If your node misses one round, readers can learn which models it uses, even in encrypted pairs, unless the fleet ' +
  'has --min-participants all.';

const MINIMUM_EXPOSURE =
  'A pair below the minimum remains encrypted, but every member learns a noisy, capped count of its requests. ' +
  'An open pair can still reveal a router that sends most of its requests, alone omits quality or cost, or ' +
  'alone occupies a range of latency, price or speed. Watched pairs have no minimum, and a later policy can remove it.';

export const describeExposure = ({ layout }: ClusterPolicy): string =>
  `${layout?.pairs?.minimum ? MINIMUM_EXPOSURE : LONE_EXPOSURE} ${MEASURE_EXPOSURE} ${ABSENCE_EXPOSURE} ` +
  "A coordinator that keeps excluding a router can learn that router's long-run averages. " +
  "Even with periods, it can isolate a router's shared comparisons, or its totals if the other routers send only one " +
  'signal per period or have full stores.';

export const hasSpeed = ({ layout }: ClusterPolicy): boolean => layout?.measures.includes('speed') === true;

export function describeLayout({ layout }: ClusterPolicy): string | undefined {
  if (!layout) return undefined;
  const { latency, cost } = getSignedBounds(layout);
  const bounds = `, clipped to ${latency} s and ${Number((cost * 1e6).toPrecision(10))} USD per million tokens`;
  return `${layout.measures.join(', ')} from ${layout.input}${layout.input === 'signals' ? bounds : ''}`;
}

export function describePeriods(policy: ClusterPolicy): string | undefined {
  if (policy.periods)
    return `every sum covers the same period of ${formatDuration(policy.periods.min_ms)} or more, at three quarters or more of the routers`;
  const note = describeMissingPeriods(policy);
  return note && `${note.detail}; ${note.action}`;
}

const EPSILON_IS_A_LIMIT =
  "--epsilon only raises the policy's limit; to spend more in each round, set privacy.epsilon in the coordinator's " +
  'plan with secagg cluster apply';

/**
 * States what the other parties must do or know after a cluster's terms change.
 * @param before The cluster's previous terms, or undefined if the cluster is new.
 */
export function warnAboutNewTerms(before: ClusterPolicy | undefined, after: ClusterPolicy): string[] {
  const warnings: string[] = [];
  if (after.layout?.pairs && !after.layout.pairs.quota && !before?.layout?.pairs)
    warnings.push(
      `existing nodes retain their own maxRequestsPerRound; the owner of a busy node should set it to ${ROWS_PER_NODE}`,
    );
  if (before) warnings.push(...warnAboutChangedSharing(before, after));
  const addsPeriods = after.periods !== undefined && before?.periods === undefined;
  if (addsPeriods && after.layout?.input === 'signals')
    warnings.push(
      'with periods, a node rejects signals that lack a required latency bound; see secagg join --signal-measures',
    );
  if (!before) return warnings;
  return [
    ...warnings,
    ...warnAboutQuotaSwitch(before, after),
    ...warnAboutScoreLimitSwitch(before, after),
    ...warnAboutConsent(before, after),
    ...warnAboutDetectedTasks(before, after),
    ...warnAboutDeclarations(before.layout, after.layout),
  ];
}

/** Warns if the signals that nodes accept today may no longer count. */
function warnAboutDeclarations(before: ClusterPolicy['layout'], after: ClusterPolicy['layout']): string[] {
  if (before?.input !== 'signals' || !after) return [];
  if (after.input === 'requests')
    return ['nodes now reject precomputed signals, so every router must report its requests'];
  const [oldBounds, bounds] = [before, after].map(getSignedBounds);
  const addsMeasure = after.measures.some((measure) => !before.measures.includes(measure));
  if (!addsMeasure && bounds.latency >= oldBounds.latency && bounds.cost >= oldBounds.cost) return [];
  return [
    "a measure counts only if a signal declares it within the policy's bounds, and a missing latency bound can make a " +
      'node reject the signal; each owner must update the router, or signalMeasures, signalMaxLatencyS and ' +
      "signalMaxCostUsdPerToken in the node's configuration, and may declare only unweighted, unrounded means",
  ];
}

export const warnAboutDetectedTasks = (
  { periods: before }: ClusterPolicy,
  { periods: after }: ClusterPolicy,
): string[] =>
  before && !isDeepStrictEqual(before.tasks, after?.tasks)
    ? ['nodes now detect other tasks, so they discard the current period']
    : [];

/** A node records the policy's limits when it joins, and a later policy cannot exceed them without its owner. */
function warnAboutConsent(before: ClusterPolicy, after: ClusterPolicy): string[] {
  const formatRho = (units: number): number => Number((1.001 * unitsToRho(units)).toPrecision(4));
  const warnings: string[] = [];
  if (after.max_round_rho_units > before.max_round_rho_units)
    warnings.push(
      EPSILON_IS_A_LIMIT,
      "members must consent to a higher epsilon: a node declines rounds above its owner's maxRoundRho, so each owner " +
        `must set it to ${formatRho(after.max_round_rho_units)} or more, and restart the node`,
    );
  if (after.budget_rho_units > before.budget_rho_units)
    warnings.push(
      "members must consent to a larger budget: a node declines rounds once it has spent its owner's budgetRho, so " +
        `each owner must set it to ${formatRho(after.budget_rho_units)} or more, and restart the node`,
    );
  const days = after.budget_window_days;
  if (days > 0 && days < (before.budget_window_days || Infinity))
    warnings.push(
      "members must consent to a shorter window: a node counts its spending over its owner's budgetWindowDays, so " +
        `each owner must set it to ${days}, and restart the node`,
    );
  if (before.privacy_units.some((unit) => !after.privacy_units.includes(unit)))
    warnings.push(
      "members must consent to another privacy unit: a node declines rounds whose unit is not its owner's " +
        `privacyUnit, so each owner must set it to ${after.privacy_units.join(' or ')}, and restart the node`,
    );
  return warnings;
}

/** Warns if an existing cluster will share more than before, or if its results will have another meaning. */
function warnAboutChangedSharing(before: ClusterPolicy, after: ClusterPolicy): string[] {
  const warnings: string[] = [];
  if (hasSpeed(after) && !hasSpeed(before))
    warnings.push(
      'speed is derived from the lengths of answers, which nodes did not share before; each node notifies its owner',
    );

  const oldMinimum = before.layout?.pairs?.minimum;
  const newMinimum = after.layout?.pairs?.minimum;
  if (oldMinimum && (newMinimum?.routers ?? 1) < oldMinimum.routers)
    warnings.push(
      `members have relied on a minimum of ${oldMinimum.routers} routers per pair; each node notifies its owner`,
    );

  // A minimum per pair and the measure speed each add fields to a round.
  const changesFields = Boolean(oldMinimum) !== Boolean(newMinimum) || hasSpeed(before) !== hasSpeed(after);
  if (before.layout && changesFields)
    warnings.push('the fields of a round change, so results from before and after this policy cannot be pooled');

  if (after.layout?.pairs && before.verified_inputs)
    warnings.push(
      `the limit of ${before.verified_inputs.max_scored_per_router} scores per router no longer applies, so a malicious ` +
        `router can invent ${after.layout.pairs.max_requests} scores for each pair; --requests-per-pair sets that number`,
    );
  return warnings;
}
