/** Computes the priors that steer the trial. They are a function of the published rounds alone. */
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { catalogueOf } from '../catalogue';
import { priorOf } from '../combine';
import { type RoundEvidence } from '../evidence';
import { type Prior, type PriorOptions } from '../prior';

declare const IS_PUBLISHED: unique symbol;

/** Priors by `model:task`. Only `computePublishedPriors` creates them, so they never contain private data. */
export interface PublishedPriors {
  readonly [IS_PUBLISHED]: true;
  readonly byKey: ReadonlyMap<string, Prior>;
}

/**
 * Computes priors from the published sums, ignoring the node's own part of each round. The priors are dated at the
 * latest round, because the time at which a node recomputes its priors depends on its traffic.
 */
export function computePublishedPriors(rounds: readonly RoundEvidence[], options: PriorOptions): PublishedPriors {
  const steps = computePublishedPriorsInSteps(rounds, options);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Does the same as {@link computePublishedPriors}, and yields after each model–task pair. */
export function* computePublishedPriorsInSteps(
  given: readonly RoundEvidence[],
  options: PriorOptions,
): Generator<void, PublishedPriors> {
  const rounds = given.map((round) => ({ ...round, source: { ...round.source, own: undefined } }));
  const nowMs = Math.max(0, ...rounds.map(({ timeMs }) => timeMs));
  const keys = [...new Set(rounds.flatMap(listKeys))].filter((key) => !isWatchKey(key)).sort();
  const catalogue = catalogueOf(keys, { rounds, nowMs }, options);
  const byKey = new Map<string, Prior>();
  for (const key of keys) {
    yield;
    byKey.set(key, priorOf(key, { rounds, nowMs, isListed: true, catalogue }, options));
  }
  return { byKey } as Pick<PublishedPriors, 'byKey'> as PublishedPriors;
}

const listKeys = ({ source }: RoundEvidence): readonly string[] =>
  source.kind === 'sums' ? source.layout.keys : Object.keys(source.signals);
