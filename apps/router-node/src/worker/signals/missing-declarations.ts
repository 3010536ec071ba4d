/**
 * Completes the rejection of a signal that lacks a declaration, so that one response names every option that it needs.
 * The checks stop at the first error, and each correction needs a restart of the node.
 */
import { type RequestSignal, SecaggError } from '@secagg/schema';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { hasExactRate, type SignalDeclarations } from '@secagg/schema/internal/signal/declarations';
import { addDeclaredMeasures, type DeclaredMeasures } from '@secagg/schema/internal/signal/declared-measures';
import { CONTINUOUS_MEASURES } from '@secagg/schema/internal/signal/measures';

interface Declarations extends SignalDeclarations, DeclaredMeasures {
  readonly severalSenders?: boolean | undefined;
}

interface Situation {
  readonly declared: Declarations;
  readonly cluster: string;
  /** The layout that the fleet's policy signs, if any. */
  readonly layout: Pick<SignedLayout, 'measures'> | undefined;
}

/** Matches the errors that recommend an option for signals. */
const OPTION = /--signal-[a-z-]+|--input signals/;

/**
 * Returns the error with the other missing declarations at the end of its message. Its code and details are unchanged.
 * @param parse parses the rejected signal again
 */
export function addMissingDeclarations(
  error: SecaggError,
  parse: () => RequestSignal,
  situation: Situation,
): SecaggError {
  const named = OPTION.exec(error.message)?.[0];
  const signal = named === undefined ? undefined : unlessRefused(parse);
  if (named === undefined || !signal) return error;
  const others = listMissing(signal, situation).filter((text) => !text.startsWith(named));
  if (others.length === 0) return error;
  const advice = `the signal also needs these options of secagg join or secagg fleet up --local: ${others.join('; ')}`;
  return new SecaggError(error.code, `${error.message}; ${advice}`, error.details);
}

function listMissing(signal: RequestSignal, { declared, cluster, layout }: Situation): string[] {
  const missing: string[] = [];
  if (signal.cluster_hash !== cluster && signal.cluster_hash !== declared.signalClusterHash)
    missing.push("--signal-cluster-hash with the signal's cluster_hash");
  if (signal.period_start === undefined && !declared.signalPeriodsDisjoint && !declared.severalSenders)
    missing.push('--signal-periods-disjoint, if no request is in two signals');
  // Rounded signals supply only success rates, so they exclude --signal-measures.
  if (declared.signalRateDecimals !== undefined) return missing;
  if (!Object.values(signal.reward_signals).every(hasExactRate)) {
    const fleet = layout?.measures.includes('latency') ? ', which needs a fleet with --measures success' : '';
    return [...missing, `--signal-rate-decimals N, if the router rounds its rates${fleet}`];
  }
  addDeclaredMeasures(signal, declared);
  const undeclared = listUndeclaredMeasures(signal).filter((name) => layout?.measures.includes(name));
  if (undeclared.length > 0)
    missing.push(
      `--signal-measures ${[...new Set([...(declared.signalMeasures ?? []), ...undeclared])].join()}, if every ` +
        "request has these measures, within the fleet's bounds and in unweighted, unrounded means",
    );
  return missing;
}

/** Lists the measures that have a mean in the signal, but lack their bound or their count. */
function listUndeclaredMeasures({ reward_signals: entries, request_bounds: bounds = {} }: RequestSignal) {
  return CONTINUOUS_MEASURES.filter(({ mean, count, bound }) =>
    Object.values(entries).some(
      (entry) =>
        entry[mean] !== undefined &&
        ((bound && bounds[bound.declared] === undefined) || (count !== 'samples' && entry[count] === undefined)),
    ),
  ).map(({ policyName }) => policyName);
}
