// Derives and checks the counts of optional measures (docs/design/protocol.md, "A minimum per measure", "Clipped
// values" and "The counts of measures").
import { createCheck } from './errors.mjs';

export const OPTIONAL_MEASURES = ['latency', 'quality', 'cost', 'speed'];

// Each row has a field, and its share in percent with requests and with signals.
const SHARES = [
  ['latency_clipped', 0, 3],
  ['cost_clipped', 0, 2],
  ['latency_presence', 0, 2],
  ['quality_presence', 5, 10],
  ['cost_presence', 4, 3],
  ['speed_presence', 3, 0],
];
export const COUNT_NAMES = SHARES.map(([name]) => name);

export const getMeasure = (name) => name.replace(/_(samples|knot|clipped|presence)$/, '');
export const isPresenceCount = (spec) => spec.name.endsWith('_presence') || spec.as_presence === true;

// Returns `specs` followed by the counts that the signed layout requires. `specs` has each name once.
export function appendCounts({ input, measures, pairs }, specs) {
  const caps = pairs?.minimum?.measures ?? {};
  const usesScores = caps.quality !== undefined && caps.quality === pairs.max_scores;
  const isRequired = (name) =>
    name.endsWith('_clipped')
      ? pairs?.counts_clipping && measures.includes(getMeasure(name))
      : getMeasure(name) in caps && !(usesScores && name === 'quality_presence');
  const squares = specs.reduce((sum, spec) => sum + (spec.bound_units - spec.centre_units) ** 2, 0);
  const counts = SHARES.filter(([name]) => isRequired(name)).map(([name, ...shares]) => {
    const scale = Math.floor(Math.sqrt(Math.floor((squares * shares[Number(input === 'signals')]) / 100)));
    return { name, scale, bound_units: scale, centre_units: 0 };
  });
  const mark = (spec) => (usesScores && spec.name === 'quality_samples' ? { ...spec, as_presence: true } : spec);
  return [...specs.map(mark), ...counts];
}

const haveSameNames = (names, caps) => [...names].sort().join() === Object.keys(caps).sort().join();

export function checkSignedCounts({ input, measures, pairs }, path) {
  const checkValid = createCheck('invalid', `${path}.pairs`);
  checkValid(!pairs?.counts_clipping || input === 'signals', 'counts_clipping requires signals');
  const caps = pairs?.minimum?.measures;
  if (!caps) return;
  const optional = measures.filter((name) => name !== 'success' && (name !== 'latency' || input === 'signals'));
  checkValid(haveSameNames(optional, caps), 'minimum.measures must list exactly the optional measures');
  checkValid(Math.max(...Object.values(caps)) <= pairs.max_requests, 'a cap must not exceed max_requests');
}

export function checkAnnouncedCounts({ fields, pair_minimum: minimum }, path) {
  const checkValid = createCheck('invalid', path);
  checkValid(
    fields.every((spec) => !spec.as_presence || spec.max_scores),
    'as_presence requires max_scores',
  );
  const counted = fields.filter(isPresenceCount).map(({ name }) => getMeasure(name));
  checkValid(haveSameNames(counted, minimum?.measures ?? {}), 'the presence counts must match pair_minimum.measures');
}
