/**
 * Reviews the published rounds that included this node. Only the status may use the findings, because they depend on
 * the node's values without noise.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { splitSignalKey } from '@secagg/schema';
import { carriesTotals } from '@secagg/schema/internal/layout/fields';
import { isClosed, type KeyedLayout } from '@secagg/schema/internal/layout/presence';
import { findScoreTarget } from '@secagg/schema/internal/layout/select-scores';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ContributedPair, type ContributedPairs } from '../../store/observations/claims/contributed-pairs';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type SignalRecords } from '../../store/observations/signals/signal-records';
import { requestsEncrypted } from './contribution-conditions';
import { checkAgainstFleet } from './fleet-differences';
import { LastResult } from '../last-result';
import { checkMeasureShares } from './measure-shares';
import { checkSparseScores, type RoundContext } from './sparse-scores';

interface Findings {
  readonly warnings: readonly Condition[];
  readonly notes: readonly Condition[];
}

export class OwnRounds {
  private readonly findings = new LastResult<Findings>();

  constructor(
    private readonly tables: Pick<ObservationTables, 'buckets' | 'carried' | 'contributed' | 'localSignal' | 'sample'>,
    private readonly scoresPerPair: number | undefined,
  ) {}

  /** @param rounds the verified rounds, latest first */
  review(rounds: readonly KnownRound[]): Findings {
    const { carried, contributed, buckets, localSignal, sample } = this.tables;
    const { signed } = buckets;
    const { bucketLimit, quota } = sample.sampler;
    const scoresPerPair = findScoreTarget(this.scoresPerPair, {
      input: 'requests',
      fields: rounds.at(0)?.layout.fields ?? [],
    });
    const limits = { requests: bucketLimit, quota: quota?.quota, scoresPerPair };
    // If a later round lacks this node, it may have ended the spans of the node's totals.
    const isRetained = carried.list().some(({ round, isVerified }) => isVerified && round === rounds.at(0)?.round);
    const context = { minimum: signed?.minimum, isRetained };
    return this.findings.get([rounds.map(({ round }) => round), contributed.listIds(), signed, context], () => ({
      // Without a limit per pair, one router with wrong units could cause a warning at all the others.
      warnings: signed ? checkAgainstFleet(rounds, contributed) : [],
      notes: [
        ...checkClosedPairs(rounds, contributed, localSignal.records, context),
        ...checkMeasureShares(rounds, contributed),
        ...(signed ? checkSparseScores(rounds, contributed, localSignal.records, limits, context) : []),
      ],
    }));
  }
}

/** This node's requests of one pair in a round's own period. */
interface OwnPair {
  readonly key: string;
  readonly model: string;
  readonly requests: number;
  /** False if the pair remained encrypted, because too few routers had requests for it. */
  readonly isOpen: boolean;
}

/** Reports the requests that remained encrypted in the latest round that included this node. */
export function checkClosedPairs(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
  signals: Pick<SignalRecords, 'getRound'>,
  { minimum, isRetained }: RoundContext,
): Condition[] {
  const latest = rounds.find(({ isOurs }) => isOurs);
  if (!latest) return [];
  const pairs = readOwnPairs(latest, contributed);
  const closed = pairs.filter(({ isOpen }) => !isOpen);
  const lost = countRequests(closed);
  if (lost === 0) return [];
  const { round, layout, spans } = latest;
  const carried = isRetained ? countRequests(closed.filter(({ key }) => !spans?.[key])) : 0;
  const counts = { lost, carried, total: countRequests(pairs) };
  const isFleetCarrying = carriesTotals(layout.fields);
  const names = listClosedNames(pairs, listOpenModels(latest));
  const hasOwnTable = signals.getRound(roundKey(latest.cluster, round)) === undefined;
  return [requestsEncrypted({ round, names, ...counts, isFleetCarrying, minimum, hasOwnTable })];
}

/** Includes the models whose open pairs have only other routers' requests. */
function listOpenModels({ layout, source }: KnownRound): Set<string> {
  const isOpen = (index: number): boolean => source.kind === 'sums' && !isClosed(layout, source.sums, index);
  const keys = layout.keys.filter((key, index) => !isWatchKey(key) && isOpen(index));
  return new Set(keys.map((key) => splitSignalKey(key).model));
}

/** Counts this node's requests in the pairs that a round did not decrypt. */
export const countEncrypted = (round: KnownRound, contributed: Pick<ContributedPairs, 'get'>): number =>
  countRequests(readOwnPairs(round, contributed).filter(({ isOpen }) => !isOpen));

/** The list is empty if the round has no plain sum. */
const readOwnPairs = (
  { cluster, round, layout, source }: KnownRound,
  contributed: Pick<ContributedPairs, 'get'>,
): OwnPair[] =>
  source.kind === 'sums' ? listOwnPairs(layout, source.sums, contributed.get(roundKey(cluster, round))) : [];

/** Omits shared comparisons, and the requests that the round carried from earlier periods. */
export function listOwnPairs(
  layout: KeyedLayout,
  sums: Float64Array,
  contributed: readonly ContributedPair[] = [],
): OwnPair[] {
  const pairs: OwnPair[] = [];
  for (const { index, units, periodUnits = units } of contributed) {
    const key = layout.keys[index];
    if (isWatchKey(key) || periodUnits[0] === 0) continue;
    // The first field of a pair is `samples`, which counts its requests.
    const requests = periodUnits[0] / layout.fields[0].scale;
    const isOpen = !isClosed(layout, sums, index);
    pairs.push({ key, model: splitSignalKey(key).model, requests, isOpen });
  }
  return pairs;
}

/** Names the closed pairs, with the most requests first. If none of a model's pairs is open, it names the model. */
function listClosedNames(pairs: readonly OwnPair[], openModels: ReadonlySet<string>): string[] {
  const requestsByName = new Map<string, number>();
  for (const { key, model, requests, isOpen } of pairs) {
    if (isOpen) continue;
    const name = openModels.has(model) ? key : model;
    requestsByName.set(name, (requestsByName.get(name) ?? 0) + requests);
  }
  return [...requestsByName].sort(([, a], [, b]) => b - a).map(([name]) => name);
}

export const countRequests = (pairs: readonly OwnPair[]): number =>
  Math.round(pairs.reduce((sum, { requests }) => sum + requests, 0));
