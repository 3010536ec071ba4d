/** Fails each step of a contribution, with and without each protection. No contribution may result from it. */
import { DpNoiseError } from '@secagg/dp-noise';
import { type RandomBytes } from '@secagg/schema';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { prepareContribution } from '../src/core/router/contribute';
import { MinimumRound } from './support/minimum-round';
import { catchCode, now, plan, quietFleet, random, Scenario } from './support/scenario';

const announce = (privacy: Partial<typeof plan.privacy>) =>
  new Scenario(quietFleet(4, 2, 4), { minParticipantsPerGroup: 4, privacy: { ...plan.privacy, ...privacy } });

describe.each<[string, () => Scenario]>([
  ['noise and proofs', () => new MinimumRound()],
  ['noise, but without proofs', () => announce({ rho: 0.5, assumedColluders: 1 })],
  ['neither noise nor proofs', () => announce({})],
])('in a round with %s', (_, createScenario) => {
  let scenario: Scenario;
  beforeAll(() => {
    scenario = createScenario();
  });

  const createVector = (): Float64Array => scenario.createVector(scenario.fleet.routers[0]);
  const build = (vector: Float64Array, source: RandomBytes) =>
    prepareContribution(scenario.round.verified, scenario.fleet.routers[0].identity, vector, source, now);

  /** Builds a contribution from the same random bytes every time, and fails only the given call for them. */
  function buildWithFailure(failingCall: number, failure: Error) {
    const source = unsafeSeededRandom('contribution');
    const vector = createVector();
    let calls = 0;
    let thrown: unknown;
    try {
      build(vector, (length) => {
        if (calls++ === failingCall) throw failure;
        return source(length);
      });
    } catch (error) {
      thrown = error;
    }
    return { calls, thrown, isWiped: vector.every((value) => value === 0) };
  }

  it('fails and wipes the vector if any draw of randomness fails', () => {
    // The router converts only the noise library's errors about invalid input.
    const failures = [new Error('no randomness'), new DpNoiseError('noise_out_of_range', 'the sample is too large')];
    for (const failure of [...failures, Object.assign(new Error('no randomness'), { code: 'invalid' })]) {
      const { calls, ...complete } = buildWithFailure(-1, failure);
      expect(complete).toEqual({ thrown: undefined, isWiped: true });
      expect(calls).toBeGreaterThanOrEqual(2);
      for (let call = 0; call < calls; call++) {
        const { thrown, isWiped } = buildWithFailure(call, failure);
        expect(thrown).toBe(failure);
        expect(isWiped).toBe(true);
      }
    }
  });

  it('wipes the seeds that it has drawn, even if sealing fails', () => {
    const drawn: Uint8Array[] = [];
    const seedBytes = 32 * scenario.round.verified.epoch.pieces.length;
    const failAfterSeeds: RandomBytes = (length) => {
      if (drawn.length > 0) throw new Error('no randomness');
      const bytes = random(length);
      if (length === seedBytes) drawn.push(bytes);
      return bytes;
    };
    expect(() => build(createVector(), failAfterSeeds)).toThrow('no randomness');
    expect(drawn.map((bytes) => bytes.some(Boolean))).toEqual([false]);
  });

  it.each([0.5, NaN, 2 ** 60])('rejects and wipes a vector that contains %d', (value) => {
    const vector = createVector().fill(value, 0, 1);
    expect(catchCode(() => build(vector, random))).toBe('invalid');
    expect(vector.some(Boolean)).toBe(false);
  });
});
