/** Generates changes to every field of an announcement, as a malicious coordinator could sign them. */
import { type RoundConfig, type RoundLayout } from '@secagg/schema';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { getRoundVersion } from '@secagg/schema/internal/messages/round';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import * as fc from 'fast-check';

/** Maps a field's planned value to its new one. The result may violate the schema. */
type Change = fc.Arbitrary<(planned: never) => unknown>;
/** The type check fails if a message gains a field that has no change. */
type Changes<T> = Record<keyof Required<T>, Change>;

const replace = (...values: unknown[]): Change => fc.constantFrom(...values).map((value) => () => value);
const shift = (limit: number): Change =>
  fc.integer({ min: -limit, max: limit }).map((offset) => (planned: number) => planned + offset);
const scale: Change = fc
  .constantFrom(0, 0.01, 0.5, 0.99, 1.01, 2, 100)
  .map((factor) => (planned: number) => Math.round(planned * factor));

const fields = fc
  .record({
    unitsPerRequest: fc.constantFrom(16, 256, 1024, 65_536),
    quality: fc.boolean(),
    cost: fc.boolean(),
    latencySamples: fc.boolean(),
    weights: fc.record({ successes: fc.constantFrom(0.25, 1, 8), quality: fc.constantFrom(0.25, 1, 8) }),
  })
  .map((options) => () => defaultFields(options));
const watchKeys = fc.constantFrom(['a', 'b'], ['a', 'b', 'c']).map((models) => (planned: string[]) => {
  return [...new Set([...planned, ...buildWatchKeys(models)])].sort();
});

const LAYOUT: Changes<RoundLayout> = {
  keys: fc.oneof(watchKeys, replace(['x:y'])),
  fields,
  input: replace(undefined, 'requests', 'signals'),
  version: replace(undefined, 2),
  vector: replace(
    undefined,
    ...[1, 2 ** 16, 2 ** 20].map((units) => ({ length: 4, bound_nanos: 1, bound_units: units })),
  ),
  max_requests_per_router: scale,
  max_requests_per_pair: replace(undefined, 1, 1000),
  pair_minimum: replace(undefined, { routers: 2, requests: 1 }),
  max_participants: scale,
  word_bits: shift(8),
};

const PRIVACY: Changes<RoundConfig['privacy']> = {
  unit: replace('request', 'router', 'example'),
  clip_norm: scale,
  noise_variance_numerator: scale,
  noise_variance_denominator: replace(1, 2, 100, 2 ** 16),
  assumed_colluders: fc.oneof(shift(3), replace(999)),
  delta_inverse: replace(2, 1000, 10 ** 9),
  sampling_ppm: replace(undefined, 10_000, 100_000, 1_000_000),
};

const ROUND: Changes<Omit<RoundConfig, 'layout' | 'privacy'>> = {
  v: replace(1, 2, 3, 4, 5),
  fleet: replace('other'),
  cluster: replace('0123456789abcdef'),
  round: shift(3),
  start_ms: fc.oneof(shift(1000), replace(undefined)),
  carried: replace(undefined, { rounds: [{ round: 1, start_ms: 0 }], keys: [{ key: 0, requests: 1, scores: 0 }] }),
  round_time_ms: shift(1000),
  send_from_ms: shift(1000),
  deadline_ms: shift(1000),
  coordinator: replace('router-0'),
  epoch: shift(1),
  epoch_hash: replace(new Uint8Array(32)),
  policy_version: shift(1),
  roster_version: shift(1),
  suite: replace('pad', 'rlwe-2048', 'rlwe-4096'),
  groups: replace(1, 2, 3),
  combination: replace('sum', 'median', 'trimmed-mean'),
  min_participants_per_group: fc.oneof(shift(4), replace(1000)),
  max_participants: scale,
  verified_inputs: replace(undefined, ...[0, 1, 10, 100].map((limit) => ({ max_scored_per_router: limit }))),
};

/** Changes one of the fields in half of the cases. Most announcements with many changes would be rejected. */
function changeOne<T extends object>(changes: Record<string, Change>): fc.Arbitrary<(planned: T) => T> {
  const choices = Object.entries(changes).map(([name, change]) =>
    change.map((apply) => (planned: T): T => {
      const value = apply(planned[name as keyof T] as never);
      return Object.fromEntries(Object.entries({ ...planned, [name]: value }).filter(([, v]) => v !== undefined)) as T;
    }),
  );
  return fc.oneof(
    fc.constant((planned: T) => planned),
    fc.oneof(...choices),
  );
}

/** Adjusts the dependent fields, so that the round costs as much as `planned` and its limits agree. */
export function adaptToChanges(planned: RoundConfig, config: RoundConfig): RoundConfig {
  const { layout, privacy, groups, min_participants_per_group: minimum } = config;
  const getQuorum = (round: RoundConfig) => round.min_participants_per_group - round.privacy.assumed_colluders;
  const clipNorm = layout.fields === planned.layout.fields ? privacy.clip_norm : requestNorm(layout);
  const ratio = ((clipNorm / planned.privacy.clip_norm) ** 2 * getQuorum(planned)) / getQuorum(config);
  const capacity = Math.max(config.max_participants, groups * minimum);
  return {
    ...config,
    v: getRoundVersion(config),
    max_participants: capacity,
    layout: { ...layout, max_participants: capacity, word_bits: 47 },
    privacy: {
      ...privacy,
      clip_norm: clipNorm,
      noise_variance_numerator: Math.ceil(privacy.noise_variance_numerator * ratio),
    },
  };
}

/** Generates announcements that differ from the planned one in a few fields. */
export const changeAnnouncement = (planned: RoundConfig): fc.Arbitrary<RoundConfig> =>
  fc
    .tuple(
      // The minimum is drawn separately, because it interacts with every other field.
      changeOne<RoundConfig>({ min_participants_per_group: ROUND.min_participants_per_group }),
      changeOne<RoundConfig>(ROUND),
      changeOne<RoundLayout>(LAYOUT),
      changeOne<RoundConfig['privacy']>(PRIVACY),
      fc.boolean(),
    )
    .map(([changeMinimum, changeRound, changeLayout, changePrivacy, isAdapted]) => {
      const round = changeRound(changeMinimum(planned));
      const config = { ...round, layout: changeLayout(planned.layout), privacy: changePrivacy(planned.privacy) };
      return isAdapted ? adaptToChanges(planned, config) : config;
    });
