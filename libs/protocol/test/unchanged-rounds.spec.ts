/** Optional extensions, such as verified inputs, must not change a round that does not use them. */
import { createHash } from 'node:crypto';
import { type RandomBytes, transcriptMessage } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { plan, quietFleet, Scenario } from './support/scenario';

const digest = (parts: readonly Uint8Array[]): string =>
  createHash('sha256').update(Buffer.concat(parts)).digest('hex');

/** Runs a round with noise in which all randomness is seeded, and returns the digests of its messages. */
function digestSeededRound(): Record<'contributions' | 'reports' | 'transcript', string> {
  let calls = 0;
  const random: RandomBytes = (outputLength) =>
    new Uint8Array(createHash('shake128', { outputLength }).update(`round/${calls++}`).digest());
  const scenario = new Scenario(quietFleet(4, 2, 6, { random }), {
    fields: defaultFields({ quality: true, cost: true }),
    privacy: { ...plan.privacy, rho: 0.5, assumedColluders: 1 },
    minParticipantsPerGroup: 5,
  }).contribute();
  const contributions = digest([...scenario.fleet.coordinator.contributions(scenario.key).values()]);
  scenario.finish().audit();
  return {
    contributions,
    reports: digest([...scenario.round.reports.values()].map(({ signed }) => signed.body)),
    transcript: digest([transcriptMessage.encode(scenario.transcript)]),
  };
}

it('produces the same bytes as the release 61420082', () => {
  // These digests come from running the same function against the source of that release.
  expect(digestSeededRound()).toEqual({
    contributions: '62a0904b730424c67f6713d7e8fd9f47b767905e36b422c452e66b4484fcd75d',
    reports: '4484ce3edff3749e1e770222cbddf85b595d03b32c889131243c438b09bdea7b',
    transcript: '01dd2c381d4afcf3f25c0b18891e7587e921b6c1a965f7cf197ce2428d8d5ac0',
  });
});
