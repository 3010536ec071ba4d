import { createFixture, type Fixture } from '../fixture';
import { createVerifiedFixture, PROVEN_TERMS } from '../verified-fixture';
import { coordinatorTargets } from './coordinator';
import { decoderTargets } from './decoders';
import { jsonTargets } from './json';
import { memberTargets } from './member';
import { proofTargets } from './proofs';
import { routerTargets } from './router';
import { type Target } from './target';
import { verifiedInputTargets } from './verified-inputs';

/** The general targets that also run on the fixtures with proofs, because they process their fields. */
const AFFECTED_BY_VERIFIED_INPUTS: ReadonlySet<string> = new Set([
  ...['policy', 'round-config', 'contribution', 'report', 'evidence'].map((type) => `decode ${type}`),
  'receiveContribution',
  'receiveReport',
  'receiveAnswer',
  'checkRound',
  'auditTranscript',
]);
/** The weight of those targets in each further run, relative to the first. Inputs with proofs are slower. */
const VERIFIED_SHARE = 0.25;

const createGeneralTargets = (fixture: Fixture): Target[] => [
  ...decoderTargets(fixture),
  ...jsonTargets(fixture.fleet.cluster),
  ...coordinatorTargets(fixture),
  ...routerTargets(fixture),
  ...memberTargets(fixture),
  ...proofTargets(fixture),
];

function createVerifiedTargets(fixture: Fixture, label: string): Target[] {
  const repeated = createGeneralTargets(fixture)
    .filter(({ name }) => AFFECTED_BY_VERIFIED_INPUTS.has(name))
    .map((target) => ({ ...target, weight: target.weight * VERIFIED_SHARE }));
  return [...repeated, ...verifiedInputTargets(fixture)].map((target) => ({
    ...target,
    name: `${target.name} (${label})`,
  }));
}

/** Creates all targets, with fixtures that are derived from the seed. */
export const createTargets = (seed: string): Target[] => [
  ...createGeneralTargets(createFixture(seed)),
  ...Object.entries(PROVEN_TERMS).flatMap(([label, terms]) =>
    createVerifiedTargets(createVerifiedFixture(seed, terms), label),
  ),
];
