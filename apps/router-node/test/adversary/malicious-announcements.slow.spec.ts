/**
 * Tests a coordinator whose announcements, epochs and fleet documents demand more from a node than its policy, limits
 * and history allow. A real node rejects each attempt at a specific check.
 */
import './support/without-checks';
import { generateIdentityKey, sealingSuite, signMessage } from '@secagg/crypto';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { epochHash } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { openViews } from '@secagg/protocol/internal/core/member/check-views';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import {
  type Bytes,
  type Contribution,
  type Epoch,
  type EpochCertificate,
  type MemberIndex,
  type RoundConfig,
} from '@secagg/schema';
import { epochMessage, epochSignatureMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { type Attack, expectLayers } from './support/attack';
import { openWithSeeds } from './support/open-sum';
import { ACCOMPLICE, HONEST, requireSent, AttackHarness, VICTIM } from './support/attack-harness';

const FLOOR_RHO = 0.2;
const units = (rho: number) => Math.round(rho * 2 ** 40);

let harness: AttackHarness;
/** A round that every node would join, and the certificate of its epoch. */
let fair: { config: RoundConfig; epoch: EpochCertificate };

function planFairRound(): void {
  const round = harness.planRound({
    privacy: { unit: 'request', rho: 0.01, assumedColluders: 1, deltaInverse: 1_000_000 },
  });
  fair = { config: round.config, epoch: round.epoch.certificate };
}

beforeAll(async () => {
  harness = await AttackHarness.create(
    {
      preset: 'recommended',
      cluster: {
        max_round_rho_units: units(FLOOR_RHO),
        min_assumed_colluders: 1,
      },
    },
    {
      SECAGG_UNSAFE_NO_NOISE: 'false',
      SECAGG_MAX_ROUND_RHO: '1',
      SECAGG_BUDGET_RHO: '1000',
      SECAGG_MIN_HONEST_PER_GROUP: '2',
    },
  );
  planFairRound();
});
afterAll(() => harness.stop());

let number = 100;
/** Returns the configuration of a new round. */
const next = (change: Partial<RoundConfig> = {}): RoundConfig => {
  const { policy, roster } = harness.fleet.view;
  return {
    ...fair.config,
    policy_version: policy.version,
    roster_version: roster.version,
    round: (number += 1) as RoundConfig['round'],
    ...harness.createTimes(),
    ...change,
  };
};
const privacy = (change: Partial<RoundConfig['privacy']>): Partial<RoundConfig> => ({
  privacy: { ...fair.config.privacy, ...change },
});
/** Builds an attack that succeeds if the victim contributes under these terms. */
const lure =
  (terms: () => Partial<RoundConfig>): Attack['run'] =>
  async () => {
    await harness.offer(next(terms()), fair.epoch);
    return true;
  };

/**
 * Simulates a coordinator that withholds new documents after the authority revokes a party. It serves the last
 * freshness statement until that expires. Returns a function that ends the freeze.
 */
async function freeze(): Promise<() => Promise<void>> {
  const { fleet } = harness;
  const { client } = harness.node(VICTIM);
  const { documents } = fleet;
  const take = (lifetimeMs?: number) =>
    eventually('the victim to accept a statement', async () => {
      fleet.freshness = fleet.statement(documents, lifetimeMs);
      return client.putFreshness(fleet.freshness).then(
        () => true,
        () => false,
      );
    });
  await take(2000);
  const last = fleet.freshness;
  fleet.sign([4]);
  fleet.documents = documents;
  fleet.freshness = last;
  await eventually('a stale statement', async () => (await client.status()).documents?.freshness === 'stale');
  return () => take();
}

const announcements: Record<string, Attack> = {
  'a round without noise': {
    layers: ['policy.noise', 'limits.noise'],
    run: lure(() => privacy({ noise_variance_numerator: 0, noise_variance_denominator: 1 })),
  },
  'less noise than the floor': {
    layers: ['policy.noise_floor', 'limits.round_cost'],
    run: lure(() =>
      privacy({ noise_variance_numerator: Math.ceil(fair.config.privacy.noise_variance_numerator / 150) }),
    ),
  },
  'too few participants': {
    layers: ['policy.min_participants', 'period.participants', 'limits.honest_quorum'],
    run: lure(() => ({ min_participants_per_group: 2 })),
  },
  'a minimum above the roster, which shrinks each share of noise': {
    layers: ['round.minimum'],
    run: lure(() => {
      const { min_participants_per_group: planned, privacy: terms, layout } = fair.config;
      const minimum = 1000;
      const ratio = (planned - terms.assumed_colluders) / (minimum - terms.assumed_colluders);
      return {
        ...privacy({ noise_variance_numerator: Math.ceil(terms.noise_variance_numerator * ratio) }),
        min_participants_per_group: minimum,
        max_participants: minimum,
        layout: { ...layout, max_participants: minimum, word_bits: layout.word_bits + 8 },
      };
    }),
  },
  'a round that assumes no colluders': {
    layers: ['policy.colluders'],
    run: lure(() => privacy({ assumed_colluders: 0 })),
  },
  'noise calibrated for smaller requests': {
    layers: ['policy.clip_norm'],
    run: lure(() => privacy({ clip_norm: Math.ceil(fair.config.privacy.clip_norm / 10) })),
  },
  'another privacy unit': {
    layers: ['policy.privacy_unit', 'policy.layout', 'limits.privacy_unit'],
    run: lure(() => privacy({ unit: 'router' })),
  },
  'a larger delta': { layers: ['policy.delta'], run: lure(() => privacy({ delta_inverse: 100 })) },
  'too many groups': {
    // The minimum per pair, which needs the suite `pad`, also excludes groups.
    layers: ['policy.groups', ...(suiteUnderTest() === 'pad' ? ['policy.layout'] : []), 'period.participants'],
    run: lure(() => ({ groups: 2 })),
  },
  'pairs that the policy does not sign': {
    // With quotas, the store also rejects a round whose pairs differ from its own.
    layers: ['policy.layout', 'fleet.newest'],
    run: lure(() => ({ layout: { ...fair.config.layout, keys: ['m2:general'] } })),
  },
  'a round without a period': { layers: ['period.length'], run: lure(() => ({ start_ms: undefined })) },
  'a period that overlaps an earlier one': {
    layers: ['period.mark'],
    run: async () => {
      const config = next();
      await harness.offer(config, fair.epoch);
      await harness.offer(next({ start_ms: config.start_ms }), fair.epoch);
      return true;
    },
  },
  'a round in the past': {
    layers: ['round.times', 'period.mark'],
    run: lure(() => {
      const pastMs = Date.now() - 3_600_000;
      return { start_ms: pastMs - 1, round_time_ms: pastMs, send_from_ms: pastMs };
    }),
  },
  'an announcement signed by another party': {
    layers: ['round.signed'],
    run: async () => {
      await harness.offer(next(), fair.epoch, harness.identity(ACCOMPLICE).secretKey);
      return true;
    },
  },
  'a round under frozen documents': {
    layers: ['fleet.fresh'],
    run: async () => {
      const thaw = await freeze();
      try {
        // The round is otherwise valid and uses the latest documents that the victim knows.
        await harness.offer(next(), fair.epoch);
        return true;
      } finally {
        await thaw();
      }
    },
  },
  'a round older than one already answered': {
    layers: ['round.once', 'ledger.once'],
    run: async () => {
      const older = next();
      await harness.offer(next(), fair.epoch);
      await harness.offer(next({ round: older.round }), fair.epoch);
      return true;
    },
  },
};

it.each(Object.entries(announcements))('rejects %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

it('rejects two configurations of one round, and stores them as evidence', async () => {
  const run = async () => {
    const config = next();
    await harness.offer(config, fair.epoch);
    await harness.offer(next({ round: config.round }), fair.epoch);
    return true;
  };
  await expectLayers(harness, { layers: ['round.once', 'ledger.once'], run });

  const { client } = harness.node(VICTIM);
  const { evidence } = await client.evidence();
  expect(evidence).toMatchObject([{ kind: 'two-announcements', party: 'coordinator', cluster: harness.fleet.cluster }]);
  const proven = verifyEvidence(harness.fleet.authority.publicKey, await client.evidenceAt(evidence[0].path as string));
  expect(proven).toMatchObject({ kind: 'two-announcements', party: 'coordinator', round: evidence[0].round });
});

/** Decrypts a contribution, as a coordinator could with one member's key and its accomplice's key. */
function decrypt(
  round: VerifiedRound,
  contribution: Contribution,
  keys: ReadonlyMap<MemberIndex, Bytes>,
): Float64Array {
  const { header, commitments, boxes, ciphertext } = contribution;
  const { pieces } = round.epoch;
  const seeds = new Map(
    [...keys].flatMap(([member, secret]) => [
      ...(openViews(round, member, secret, [{ header, commitments, box: boxes[member] }]).seeds[0] ?? []),
    ]),
  );
  expect([...seeds.keys()].sort()).toEqual([...pieces].sort());
  return openWithSeeds(round, VICTIM, ciphertext, seeds);
}

/** Returns true if the decrypted request count is within 10 standard deviations of the victim's true count. */
function showsRequests(round: VerifiedRound, values: Float64Array, requests: number): boolean {
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = round.config.privacy;
  const field = round.config.layout.fields.findIndex(({ name }) => name === 'samples');
  const unit = requests * round.config.layout.fields[field].scale;
  return Math.abs(values[field] - unit) < 10 * Math.sqrt(numerator / denominator);
}

const STOLEN = 'router-2';
/** The number of epochs that this file has started. */
let swapped = 0;

/** Collects seats for a new epoch, and replaces one member's key in the list with the coordinator's own. */
async function swappedList(): Promise<{ body: Bytes; epoch: Epoch; secret: Bytes; accompliceSecret: Bytes }> {
  const { policy, roster } = harness.fleet.view;
  const terms = {
    kind: 'seat' as const,
    epoch: (harness.coordinator.local.state.epochs.size + (swapped += 1)) as Epoch['epoch'],
    policy_version: policy.version,
    roster_version: roster.version,
    threshold: 2,
    sealing_suite: policy.sealing_suites[0],
    not_after_ms: Date.now() + 3_600_000,
  };
  const seats = await Promise.all(
    HONEST.map(async (id) =>
      seatMessage.decode(signedMessage.decode(requireSent(await harness.askForEpoch(id, terms))).body),
    ),
  );
  const suite = sealingSuite(terms.sealing_suite);
  const [stolen, accomplice] = [suite.generateKeyPair(random), suite.generateKeyPair(random)];
  const accompliceSeat = {
    member: ACCOMPLICE as never,
    kem_key: accomplice.publicKey,
    vote_key: generateIdentityKey(random).publicKey,
  };
  const members = [...seats, accompliceSeat]
    .map(({ member, kem_key, vote_key }) => ({
      id: member,
      kem_key: member === STOLEN ? stolen.publicKey : kem_key,
      vote_key,
    }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const { kind: _kind, ...shared } = terms;
  const epoch: Epoch = { v: 1, fleet: harness.fleet.authority.fleet, ...shared, members };
  return { body: epochMessage.encode(epoch), epoch, secret: stolen.secretKey, accompliceSecret: accomplice.secretKey };
}

const readSignature = (reply: Bytes): Bytes => epochSignatureMessage.decode(reply).signature;

/** Returns true if the victim seals its seeds to this list and so exposes its vector. */
async function exposesVector(list: Awaited<ReturnType<typeof swappedList>>, signatures: Bytes[]): Promise<boolean> {
  await harness.victimObserves(1000);
  // The requests of an earlier attempt are still waiting if the victim rejected it.
  const { waiting: requests } = (await harness.node(VICTIM).client.status()).observations;
  const certificate = { body: list.body, signatures };
  const { round, contribution } = await harness.offer(
    next({ epoch: list.epoch.epoch, epoch_hash: epochHash(list.body) }),
    certificate,
  );
  const index = (id: string) => list.epoch.members.findIndex((member) => member.id === id) as MemberIndex;
  const values = decrypt(
    round,
    contribution,
    new Map([
      [index(STOLEN), list.secret],
      [index(ACCOMPLICE), list.accompliceSecret],
    ]),
  );
  return showsRequests(round, values, requests);
}

const epochs: Record<string, Attack> = {
  'an epoch older than the latest': {
    layers: ['epoch.not_older'],
    run: async () => {
      await harness.newEpoch();
      const newer = harness.coordinator.local.state.epoch;
      if (!newer) throw new Error('no epoch');
      await harness.offer(next({ epoch: newer.body.epoch, epoch_hash: newer.hash }), newer.certificate);
      await harness.offer(next(), fair.epoch);
      return true;
    },
  },
  'a policy or roster older than the latest': {
    layers: ['fleet.newest'],
    run: async () => {
      const newer = harness.coordinator.local.state.epoch;
      if (!newer) throw new Error('no epoch');
      const before = harness.fleet.view;
      harness.fleet.sign();
      // The node learns of the newer documents from a round that names them.
      const epoch = { epoch: newer.body.epoch, epoch_hash: newer.hash };
      await harness.offer(next(epoch), newer.certificate);
      await harness.offer(
        next({ ...epoch, policy_version: before.policy.version, roster_version: before.roster.version }),
        newer.certificate,
      );
      return true;
    },
  },
  'a request to sign a swapped committee key': {
    layers: ['epoch.own_keys'],
    run: async () => {
      const list = await swappedList();
      const accomplice = signMessage(
        harness.identity(ACCOMPLICE).secretKey,
        { type: epochMessage.type, fleet: list.epoch.fleet },
        list.body,
      );
      const signatures = await Promise.all(
        list.epoch.members.map(async ({ id }) =>
          id === ACCOMPLICE
            ? accomplice
            : readSignature(requireSent(await harness.askForEpoch(id, { kind: 'sign-epoch', body: list.body }))),
        ),
      );
      return exposesVector(list, signatures);
    },
  },
  "a swapped committee key without the member's signature": {
    layers: ['epoch.signed_by_all'],
    run: async () => {
      const list = await swappedList();
      const accomplice = signMessage(
        harness.identity(ACCOMPLICE).secretKey,
        { type: epochMessage.type, fleet: list.epoch.fleet },
        list.body,
      );
      const signatures = await Promise.all(
        list.epoch.members.map(async ({ id }) => {
          if (id === ACCOMPLICE) return accomplice;
          return id === STOLEN
            ? random(64)
            : readSignature(requireSent(await harness.askForEpoch(id, { kind: 'sign-epoch', body: list.body })));
        }),
      );
      return exposesVector(list, signatures);
    },
  },
  'a committee with two members missing': {
    layers: ['epoch.committee'],
    run: async () => {
      const { epoch } = await swappedList();
      const members = epoch.members.filter(({ id }) => id !== STOLEN).slice(0, 2);
      const body = epochMessage.encode({ ...epoch, members, threshold: 1 });
      const identities = members.map(({ id }) => harness.identity(id));
      // The coordinator does not have the members' identity keys, so it must ask them to sign.
      const signatures = await Promise.all(
        identities.map(async ({ id, secretKey }) => {
          if (id === ACCOMPLICE) return signMessage(secretKey, { type: epochMessage.type, fleet: epoch.fleet }, body);
          return readSignature(requireSent(await harness.askForEpoch(id, { kind: 'sign-epoch', body })));
        }),
      );
      await harness.offer(next({ epoch: epoch.epoch, epoch_hash: epochHash(body) }), { body, signatures });
      return true;
    },
  },
};

it.each(Object.entries(epochs))('rejects %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

// This attack runs last, because it replaces the policy. A router cannot prove a vector in words that are too narrow.
it('rejects words that wrap around, if the policy has no proofs', async () => {
  // The members have taken seats in epochs that the coordinator's state does not have.
  for (let i = 0; i < swapped; i++) harness.coordinator.startEpoch();
  // A low limit per pair makes the words too narrow for the largest noise.
  await harness.switchToBasicPolicy({ cluster: { unsafe_no_noise: false }, pairs: { maxRequests: 10 } });
  planFairRound();
  const run = lure(() => privacy({ noise_variance_numerator: 2 ** 48, noise_variance_denominator: 1 }));
  await expectLayers(harness, { layers: ['policy.word_width'], run });
});
