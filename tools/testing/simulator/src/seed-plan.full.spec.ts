import { type FleetChoice, SCENE_EVERY, selectKind } from './seed-plan';

const SEEDS = Array.from({ length: 100 }, (_, index) => index + 1);
const listKinds = (choice: Partial<FleetChoice>, seeds = SEEDS): string[] =>
  [...new Set(seeds.map((seed) => selectKind(seed, { isLong: false, ...choice })))].sort();

it('runs every scene and soak test on the recommended fleet', () => {
  const withScenes = SEEDS.map((seed) => seed * SCENE_EVERY);
  for (const kinds of [listKinds({ scene: 'backup' }), listKinds({ isLong: true }), listKinds({}, withScenes)])
    expect(kinds).toEqual(['recommended-noisy']);
});

it('runs a scene under the policy that an option selects', () => {
  expect(listKinds({ scene: 'backup', policy: 'basic' })).toEqual(['exact', 'noisy']);
  expect(listKinds({ scene: 'backup', verified: true })).toEqual(['verified', 'verified-noisy']);
});

it('covers every policy in 100 seeds', () => {
  expect(listKinds({})).toEqual(['exact', 'noisy', 'recommended', 'recommended-noisy', 'verified', 'verified-noisy']);
});
