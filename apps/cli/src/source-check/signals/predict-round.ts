/**
 * Predicts an average round of a fleet in which every router has the sample's traffic. The expected sums pass through
 * the code with which a node encodes, the committee opens and the services publish a real round.
 */
import { decodeUnscreened, getFleetVariance, openSums, serveRounds } from '@secagg/protocol/internal/local/round-model';
import { type DecodedSums, type KeyDetails, type RewardSignal } from '@secagg/schema';
import { readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { encodeAndReport, reportTotals } from '@secagg/schema/internal/layout/signal-report';
import { SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { type PlannedRounds } from '../../authority/init/plan-rounds';
import { type RoundTraffic } from './round-traffic';

type Field = keyof RewardSignal;

export interface PairPrediction {
  readonly key: string;
  /** The requests that the whole fleet counts in a round. */
  readonly requests: number;
  /** `encrypted` means too few requests for the minimum per pair, and `withheld` too few for the noise. */
  readonly outcome: 'published' | 'withheld' | 'encrypted';
  /** The errors that the noise causes in one round, by the field of a signal. Absent if the pair stays encrypted. */
  readonly standard_errors?: Partial<RewardSignal>;
  /** The fields that the result publishes. */
  readonly published: readonly Field[];
  /** The fields that only some rounds publish, depending on their traffic and their noise. */
  readonly borderline: readonly Field[];
}

export interface Prediction {
  /** The pairs of the sample, starting with the busiest. */
  readonly pairs: readonly PairPrediction[];
  /** The result that a node would serve if the noise happened to be zero. */
  readonly result: DecodedSums;
}

const FIELDS: readonly Field[] = ['total_samples', ...SIGNAL_MEASURES.map(({ mean }) => mean)];
/** A field is borderline if this much noise, in standard deviations, changes whether it is published. */
const BORDERLINE_DEVIATIONS = 2;

/** Replaces a node's random rounding with rounding to the nearest integer, so that the prediction is repeatable. */
const drawMidpoint = (length: number): Uint8Array => new Uint8Array(length).fill(0x80);

export function predictRound({ average, quietest, busiest }: RoundTraffic, rounds: PlannedRounds): Prediction {
  const { layout, routers } = rounds;
  const sumFleet = (totals: SignalTotals): Float64Array =>
    encodeAndReport(rounds, totals, drawMidpoint).vector.map((units) => units * routers);
  const sums = sumFleet(average);

  const shift = Math.round(BORDERLINE_DEVIATIONS * Math.sqrt(getFleetVariance(rounds)));
  const result = publishSums(rounds, sums, 0);
  const lowResult = publishSums(rounds, sumFleet(quietest), -shift);
  const highResult = publishSums(rounds, sumFleet(busiest), shift);
  // The errors of a withheld value show how many rounds must be pooled to publish it.
  const details = decodeUnscreened(rounds, sums);
  const closed = result.withheld.filter(({ reason, measure }) => reason === 'few_routers' && measure === undefined);
  const closedKeys = new Set(closed.map(({ key }) => key));

  const pairs = Object.entries(average.pairs).map(([key, pair]): PairPrediction => {
    const requests = routers * reportTotals(layout, { ...average, pairs: { [key]: pair } }).counted;
    const published = FIELDS.filter((field) => isPublished(result, key, field));
    const borderline = FIELDS.filter(
      (field) => isPublished(lowResult, key, field) !== isPublished(highResult, key, field),
    );
    if (closedKeys.has(key)) return { key, requests, outcome: 'encrypted', published, borderline };
    const outcome = published.length > 0 ? 'published' : 'withheld';
    return { key, requests, outcome, standard_errors: readErrors(details[key]), published, borderline };
  });
  return { pairs: pairs.sort((a, b) => b.requests - a.requests || (a.key < b.key ? -1 : 1)), result };
}

/** Returns the result that a node serves if every sum has the same noise, in the layout's units. */
function publishSums(rounds: PlannedRounds, exactSums: Float64Array, noise: number): DecodedSums {
  const noisySums = exactSums.map((units) => units + noise);
  return serveRounds(rounds, [openSums(rounds, noisySums)]);
}

const isPublished = (result: DecodedSums, key: string, field: Field): boolean =>
  readDisplayedValue(result, key, field)?.isWithheld === false;

/** Omits the placeholder of a latency that is not measured. A pair with less than one request has no errors. */
function readErrors(details: KeyDetails | undefined): Partial<RewardSignal> {
  const errors: Partial<RewardSignal> = { ...details?.standard_errors };
  if (details?.latency_withheld) delete errors.avg_latency;
  return errors;
}
