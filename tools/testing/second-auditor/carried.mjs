// Checks the term `carry` and an announcement's `carried` (docs/design/protocol.md, "Carried totals").
import { createCheck } from './errors.mjs';
import * as f from './fields.mjs';
import { ceilSqrt, sum } from './integers.mjs';
import { getMeasure, isPresenceCount } from './measures.mjs';
import { hasReservedTask } from './signed-pairs.mjs';

const earlierRound = f.map({ round: f.counter, start_ms: f.time, without: f.optional(f.sorted(1, 20_000, f.name)) });
const span = f.map({ key: f.uint(0, 65_535), requests: f.uint(0, 256), scores: f.uint(0, 256) });

export const carried = f.map({
  rounds: f.array(1, 256, earlierRound),
  keys: f.array(1, 65_536, span, ({ key }) => key),
});

export function checkCarryTerm({ layout, periods }, path) {
  if (!layout?.pairs?.carry) return;
  const { quota, minimum } = layout.pairs;
  createCheck('invalid', `${path}.layout.pairs.carry`)(
    quota && minimum?.measures && periods,
    'requires a quota, a minimum with measures, and periods',
  );
}

export function checkCarried(config) {
  if (!config.carried) return;
  const path = 'announcement.carried';
  const checkValid = createCheck('invalid', path);
  const { rounds, keys } = config.carried;
  const { layout } = config;
  checkValid('start_ms' in config && layout.fields.some((spec) => spec.carries), 'requires start_ms and carries');
  for (const member of ['round', 'start_ms']) f.checkIncreasing([...rounds, config], (entry) => entry[member], path);
  const hasQuality = layout.fields.some(({ name }) => name === 'quality');
  for (const { key, requests, scores } of keys) {
    checkValid(key < layout.keys.length && !hasReservedTask(layout.keys[key]), 'expected the index of a signed key');
    const longest = Math.max(requests, scores);
    checkValid(longest >= 1 && longest <= rounds.length, `expected a span of 1 to ${rounds.length} rounds`);
    checkValid(scores === 0 || (hasQuality && scores >= requests), 'scores require quality, and cover the requests');
  }
}

const squareMagnitude = ({ bound_units: bound, centre_units: centre }) =>
  BigInt(Math.max(centre, bound - centre)) ** 2n;

// Returns the request norm of fields that have `carries`.
export function deriveCarryingNorm(fields) {
  const byName = new Map(fields.map((spec) => [spec.name, spec]));
  const squares = sum([...byName.values()].map(squareMagnitude));
  const quality = byName.get('quality');
  const excess = quality
    ? BigInt(quality.bound_units) ** 2n - squareMagnitude(quality) - BigInt(byName.get('quality_samples').scale) ** 2n
    : 0n;
  const once = ceilSqrt(squares + (excess > 0n ? excess : 0n)) + 2n * ceilSqrt(BigInt(fields.length));
  const count = fields.find((spec) => isPresenceCount(spec) && getMeasure(spec.name) === 'quality');
  const deciding = BigInt(Math.max(byName.get('presence').scale, count?.scale ?? 0));
  return ceilSqrt(once ** 2n + deciding ** 2n);
}
