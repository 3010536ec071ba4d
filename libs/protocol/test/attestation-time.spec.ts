/** Compares the time that routers wait for attestations with the size of real transcripts. */
import { transcriptMessage } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { countDecided, getAttestationTimes } from '../src/core/round/attestation-time';
import { getWaitFactor } from '../src/core/round/committee-time';
import { quietFleet, Scenario } from './support/scenario';

const BYTES_PER_MS_AT_ONE_MBIT = 125;

function publish(pairs: number) {
  const keys = Array.from({ length: pairs }, (_, i) => `m:${i}`).sort();
  const scenario = new Scenario(quietFleet(4, 2, 9), { keys });
  scenario.contribute();
  const { round } = scenario.finish();
  const bytes = transcriptMessage.encode(scenario.transcript).length;
  return { round: round.verified, contributions: round.decision ? countDecided(round.decision) : 0, bytes };
}

describe('for a round of two pairs', () => {
  const { round, contributions } = publish(2);

  it('waits 25 s for nine routers, and hardly spreads their downloads', () => {
    const { attestationMs, spreadMs } = getAttestationTimes(round, contributions);
    expect([contributions, attestationMs]).toEqual([9, 25_000]);
    expect(spreadMs).toBeLessThan(100);
  });

  it("grows at least as fast as the waits for the committee's other steps", () => {
    const factor = getWaitFactor(round.config, 20_000);
    expect(factor).toBeGreaterThan(5);
    expect(getAttestationTimes(round, 20_000).attestationMs).toBeGreaterThan(factor * 25_000);
  });

  it('falls back within six hours, however many routers there are', () => {
    const { attestationMs, spreadMs } = getAttestationTimes(round, 1_000_000);
    expect(attestationMs + spreadMs).toBeLessThan(6 * HOUR_MS);
  });
});

describe('for a transcript of several megabytes', () => {
  const { round, contributions, bytes } = publish(20_000);
  const { attestationMs, spreadMs } = getAttestationTimes(round, contributions);

  it('allows for two to three downloads at 1 Mbit/s', () => {
    const downloads = attestationMs / (bytes / BYTES_PER_MS_AT_ONE_MBIT);
    expect(downloads).toBeGreaterThan(2);
    expect(downloads).toBeLessThan(3);
  });

  it("spreads the routers' downloads so that they use at most 50 Mbit/s", () => {
    const mbits = (contributions * bytes) / spreadMs / BYTES_PER_MS_AT_ONE_MBIT;
    expect(mbits).toBeGreaterThan(35);
    expect(mbits).toBeLessThanOrEqual(50);
  });
});
