import { auditTranscript } from '@secagg/protocol';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { transcriptMessage } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { CheckedFleet } from './checked-fleet';
import { ExpectedSums } from './expected-sums';
import { parseCommandLine, type SimulationOptions } from './options';
import { UnsafeRecorder } from './randomness';
import { simulate } from './simulate';

const small: SimulationOptions = {
  ...parseCommandLine([
    '--routers',
    '12',
    '--dimension',
    '20',
    '--dropout',
    '0.25',
    '--committee',
    '4',
    '--threshold',
    '2',
  ]).simulation,
};

describe('simulation', () => {
  it('verifies the sums of rounds with noise and dropouts', () => {
    const result = simulate({ ...small, rounds: 2 });
    expect(result).toMatchObject({
      checked: true,
      routers: 12,
      participants: 9,
      dimension: 20,
      keys: 0,
      suite: 'pad',
      rounds: 2,
    });
    expect(result.noise_variance).toBeGreaterThan(0);
    expect(result.upload_bytes).toBeGreaterThan((20 * result.word_bits) / 8);
  });

  it('names the routers that --invalid makes send invalid inputs', () => {
    const args = '--routers 8 --dimension 20 --dropout 0 --committee 4 --threshold 2 --check requests --invalid 2';
    const result = simulate(parseCommandLine(args.split(' ')).simulation);
    expect(result).toMatchObject({ checked: true, rejected: [expect.any(String), expect.any(String)] });
  });

  it('supports noiseless rounds and a single member', () => {
    expect(simulate({ ...small, unsafeNoNoise: true, committee: { size: 1, threshold: 1 } })).toMatchObject({
      checked: true,
      noise_variance: 0,
    });
  });

  it("measures settlement from the members' attestations", () => {
    const { settle_download_bytes: bytes, upload_bytes: upload } = simulate({ ...small, settle: true });
    expect(bytes).toBeGreaterThan(1000);
    expect(bytes).toBeLessThan(2 * upload);
    expect(simulate(small).settle_download_bytes).toBeUndefined();
  });

  it('verifies the sums and times the proofs of the recommended fleet', () => {
    const result = simulate({ ...small, routers: 6, dropout: 0, pairs: 3, rounds: 2 });
    expect(result).toMatchObject({ checked: true, keys: 3, participants: 6 });
    expect(Math.round(Number(result.ciphertext_bytes) / 1000)).toBe(15);
    expect(result.prove_cpu_ms).toBeGreaterThan(0);
    expect(result.verify_proof_cpu_ms).toBeGreaterThan(0);
    expect(result.verify_proof_cpu_ms).toBeLessThan(result.coordinator_cpu_ms / 6);
  });

  it('fails if too few routers remain', () => {
    expect(() => simulate({ ...small, minParticipants: 10 })).toThrow('aborted');
  });
});

describe('ExpectedSums', () => {
  const now = Date.UTC(2026, 0, 1);
  const recorder = new UnsafeRecorder('test');
  const fleet = new LocalFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    random: recorder.random,
    nowMs: now,
  });
  fleet.startEpoch(now);
  const { key, config } = fleet.announce(
    {
      keys: ['m:t'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 3,
      maxParticipants: 3,
      privacy: { unit: 'request', rho: 1, deltaInverse: 1e6 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    now,
  );
  const sent = fleet.routers.map((router, i) => {
    const vector = Float64Array.of(65536, i, -i);
    const { result, again } = recorder.recording(() =>
      router.contribution(fleet.coordinator, key, vector.slice(), now),
    );
    router.send(fleet.coordinator, key, result);
    // Recorded bytes can be replayed only once, so cache them for use in every test.
    const drawn: Uint8Array[] = [];
    const noise = () => {
      let next = 0;
      return (length: number): Uint8Array => (drawn[next++] ??= again(length)).slice();
    };
    return { id: router.identity.id, vector, noise };
  });
  runCommittee(fleet.coordinator, fleet.members, now + 1000);
  const audited = auditTranscript(fleet.authority.publicKey, transcriptMessage.decode(fleet.coordinator.publish(key)));
  const expect3 = (change: (entry: (typeof sent)[number], i: number) => Float64Array | undefined) => {
    const expected = new ExpectedSums(config);
    sent.forEach((entry, i) => {
      const vector = change(entry, i);
      if (vector) expected.add(entry.id, vector, entry.noise());
    });
    if (audited.kind !== 'opened') throw new Error('expected the round to be opened');
    expected.check(audited);
  };

  it('passes for the vectors that were sent', () => expect3(({ vector }) => vector.slice()));

  it('fails if one coordinate is off by one', () => {
    expect(() => expect3(({ vector }, i) => vector.map((value, k) => value + (i === 1 && k === 2 ? 1 : 0)))).toThrow(
      'coordinate 2',
    );
  });

  it('fails if a router is missing', () => {
    expect(() => expect3(({ vector }, i) => (i === 0 ? undefined : vector.slice()))).toThrow(
      'differ from those that contributed',
    );
  });
});

it('runs warm-up rounds in addition to the measured ones', () => {
  const runRound = jest.spyOn(CheckedFleet.prototype, 'runRound');
  const { warmUp } = parseCommandLine(['--warm-up', '2']).simulation;
  expect(simulate({ ...small, warmUp }).rounds).toBe(1);
  expect(runRound).toHaveBeenCalledTimes(3);
  runRound.mockRestore();
});
