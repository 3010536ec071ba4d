/** Generates transcript files by running whole fleets in this process with the first implementation. */
import { createHash, createPrivateKey, sign } from 'node:crypto';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { proposeWithEmptySeat, startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { roundOf, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type LocalRouter } from '@secagg/protocol/internal/local/local-router';
import { type PartyId } from '@secagg/schema';
import { contributionMessage, headerMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { decodeCbor } from '../cbor.mjs';
import { domainHash, domainMessage } from '../crypto.mjs';
import { announceGroups } from '../../../../libs/protocol/test/stored-rounds/announce-groups';

export interface Scenario {
  readonly name: string;
  readonly routers: number;
  readonly committee: { readonly size: number; readonly threshold: number };
  readonly rho: number | 'unsafe-none';
  readonly unit?: 'request' | 'router';
  readonly groups?: number;
  readonly least?: number;
  readonly colluders?: number;
  readonly keys?: number;
  /** Number of routers, counted from the end, that do not contribute. */
  readonly dropped?: number;
  /** Number of members, counted from the end, that never answer. */
  readonly absent?: number;
  /** Whether the epoch has no seat for the first candidate. */
  readonly emptySeat?: boolean;
  /** Number of boxes that the first router corrupts. */
  readonly spoiled?: number;
  readonly quality?: boolean;
  readonly latencySamples?: boolean;
  readonly hybrid?: boolean;
  /** Whether the first router sends values that an honest router cannot produce. */
  readonly lies?: boolean;
  /** Defaults to `pad`. */
  readonly suite?: 'rlwe-2048' | 'rlwe-4096';
  /** Whether the first router sends a ciphertext that its key does not decrypt. */
  readonly undecodable?: boolean;
  /** Whether the coordinator is restored from a backup after one member has voted to abort. */
  readonly restored?: boolean;
  /** The policy's `quarantine_rounds`. Quarantine is disabled by default. */
  readonly quarantine?: number;
  /** The policy's `budget_protects`. The field is omitted by default. */
  readonly protects?: 'window' | 'event';
}

export const scenarios: readonly Scenario[] = [
  { name: 'plain', routers: 5, committee: { size: 4, threshold: 2 }, rho: 'unsafe-none' },
  { name: 'one member', routers: 3, committee: { size: 1, threshold: 1 }, rho: 'unsafe-none', quality: true },
  { name: 'noise', routers: 6, committee: { size: 3, threshold: 1 }, rho: 0.5, keys: 9 },
  {
    name: 'so much noise that keys are withheld',
    routers: 5,
    committee: { size: 3, threshold: 2 },
    rho: 0.00002,
    keys: 9,
    quality: true,
  },
  {
    name: 'dropouts and a larger committee',
    routers: 7,
    committee: { size: 7, threshold: 3 },
    rho: 0.02,
    dropped: 2,
    keys: 3,
  },
  {
    name: 'absent members',
    routers: 7,
    committee: { size: 5, threshold: 2 },
    rho: 0.1,
    absent: 1,
    keys: 5,
    protects: 'event',
  },
  {
    name: 'groups, some too small',
    routers: 14,
    committee: { size: 4, threshold: 2 },
    rho: 0.05,
    groups: 4,
    least: 3,
    colluders: 1,
    quarantine: 20,
  },
  { name: 'boxes that do not open', routers: 7, committee: { size: 4, threshold: 2 }, rho: 'unsafe-none', spoiled: 2 },
  {
    name: 'whole routers protected, hybrid boxes',
    routers: 8,
    committee: { size: 3, threshold: 2 },
    rho: 200,
    unit: 'router',
    hybrid: true,
    colluders: 2,
    quality: true,
  },
  {
    name: 'a sum that no honest routers can have sent',
    routers: 12,
    committee: { size: 4, threshold: 2 },
    rho: 0.05,
    groups: 2,
    lies: true,
  },
  {
    name: 'impossible without noise',
    routers: 5,
    committee: { size: 4, threshold: 2 },
    rho: 'unsafe-none',
    unit: 'router',
    quality: true,
    lies: true,
  },
  {
    name: 'a lattice key and noise',
    routers: 6,
    committee: { size: 4, threshold: 2 },
    rho: 0.5,
    suite: 'rlwe-4096',
    keys: 9,
    dropped: 1,
  },
  {
    name: 'a shorter lattice key for several elements; most keys are empty and withheld',
    routers: 5,
    committee: { size: 3, threshold: 2 },
    rho: 'unsafe-none',
    suite: 'rlwe-2048',
    keys: 420,
  },
  {
    name: 'a ciphertext that does not decode',
    routers: 4,
    committee: { size: 3, threshold: 2 },
    rho: 'unsafe-none',
    suite: 'rlwe-4096',
    undecodable: true,
  },
  { name: 'aborted', routers: 6, committee: { size: 4, threshold: 2 }, rho: 0.1, dropped: 4, least: 3 },
  {
    name: 'aborted for different reasons',
    routers: 6,
    committee: { size: 4, threshold: 2 },
    rho: 0.1,
    dropped: 4,
    least: 3,
    restored: true,
  },
  { name: 'withheld latencies', routers: 6, committee: { size: 4, threshold: 2 }, rho: 0.05, latencySamples: true },
  { name: 'empty seat', routers: 6, committee: { size: 4, threshold: 2 }, rho: 0.5, emptySeat: true },
];

const now = Date.UTC(2026, 0, 1);

/** Creates a random source seeded by `name`, so that a round is identical in every run. */
function createSeededRandom(name: string): (length: number) => Uint8Array {
  let counter = 0;
  return (length) =>
    new Uint8Array(
      createHash('shake256', { outputLength: Math.max(1, length) })
        .update(`${name}/${counter++}`)
        .digest()
        .subarray(0, length),
    );
}

function startEpochWithEmptySeat({ coordinator, members }: LocalFleet): void {
  const { state } = coordinator;
  coordinator.commit(startEpoch(state, 86_400_000, now));
  runCommittee(coordinator, members.slice(1), now);
  const [setup] = state.epochs.values();
  coordinator.commit({ events: proposeWithEmptySeat(state, setup), reply: undefined });
  runCommittee(coordinator, members.slice(1), now);
}

/** Runs a round, and returns its files. Like earlier releases, `before` has the ciphertexts of excluded routers. */
export function generateTranscripts(scenario: Scenario): Record<'files' | 'before', Map<string, Uint8Array>> {
  const { size, threshold } = scenario.committee;
  const withoutNoise = scenario.rho === 'unsafe-none';
  const unit = scenario.unit ?? 'request';
  const fleet = new LocalFleet({
    routers: scenario.routers,
    committee: { size, threshold },
    random: createSeededRandom(scenario.name),
    nowMs: now,
    cluster: {
      max_groups: 1024,
      unsafe_no_noise: withoutNoise,
      quarantine_rounds: scenario.quarantine,
      budget_protects: scenario.protects,
      ...(scenario.protects === 'event' && { privacy_units: ['request'] }),
    },
    limits: { unsafeNoNoise: withoutNoise, privacyUnit: unit },
    ...(scenario.suite && { policy: { suites: ['pad', scenario.suite] } }),
    ...(scenario.hybrid && {
      policy: {
        sealing_suites: ['hpke-xwing-sha256-aes256gcm'],
        freshness: { max_age_ms: 86_400_000, grace_ms: 3_600_000 },
      },
    }),
  });
  if (scenario.emptySeat) startEpochWithEmptySeat(fleet);
  else fleet.startEpoch(now);
  const keys = Array.from({ length: scenario.keys ?? 2 }, (_, k) =>
    k === 0 ? ':odd:name:chat' : `model-${k < 10 ? k : `x${1000 + k}`}:8b:chat`,
  );
  const fields = defaultFields({
    cost: true,
    quality: scenario.quality ?? false,
    latencySamples: scenario.latencySamples,
  });
  const { key, config } = announceGroups(
    fleet,
    {
      keys,
      fields,
      maxRequestsPerRouter: 4000,
      minParticipantsPerGroup: scenario.least ?? 3,
      maxParticipants: 64,
      groups: scenario.groups ?? 1,
      suite: scenario.suite,
      privacy: {
        unit,
        rho: scenario.rho,
        ...(scenario.colluders === undefined ? {} : { assumedColluders: scenario.colluders }),
        deltaInverse: 1_000_000,
        ...(unit === 'router' && { routerClipNorm: 5_000_000 }),
      },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    now,
  );
  const senders = fleet.routers.slice(0, scenario.routers - (scenario.dropped ?? 0));
  senders.forEach((router, r) => {
    const vector = buildVector(config.layout, r);
    if (scenario.lies && r === 0) vector[1] = 2 * vector[0] + 100_000_000;
    if (scenario.undecodable && r === 0) {
      fleet.coordinator.contribute(key, undecodable(roundOf(fleet.coordinator.state, key).verified, router, vector));
      return;
    }
    const contribution = router.contribution(fleet.coordinator, key, vector, now);
    const { secretKey } = (router as unknown as { identity: { secretKey: Uint8Array } }).identity;
    if (r > 0 || scenario.spoiled === undefined) router.send(fleet.coordinator, key, contribution);
    // The coordinator accepts the contribution, but the router rejects the receipt because the header is not the one it
    // built.
    else
      expect(() =>
        router.send(fleet.coordinator, key, corruptBoxes(contribution, scenario.spoiled as number, secretKey)),
      ).toThrow('receipt');
  });
  const members = fleet.members.slice(0, size - (scenario.absent ?? 0));
  if (scenario.restored) {
    fleet.coordinator.tick(now + 1000);
    members[0].work(fleet.coordinator, now + 1000);
    fleet.coordinator.commit({
      events: [{ type: 'abort-proposed', key, reason: 'coordinator_restored' }],
      reply: undefined,
    });
  }
  for (const later of [1000, 3000, 6000]) runCommittee(fleet.coordinator, members, now + later);
  const published = fleet.coordinator.transcript(key);
  const getCiphertext = (router: PartyId) =>
    contributionMessage.decode(fleet.coordinator.contributions(key).get(router) as Uint8Array).ciphertext;
  const contributions = published.contributions.map(({ header }) => ({
    header,
    ciphertext: getCiphertext(headerMessage.decode(header.body).router),
  }));
  const [files, before] = [published, { ...published, contributions }].map((transcript) => {
    const audited = auditTranscript(fleet.authority.publicKey, transcript);
    const result = audited.kind === 'opened' ? publishedResult(audited) : undefined;
    return splitTranscript(fleet.authority.publicKey, transcript, result);
  });
  return { files, before };
}

/** Flips one bit of a residue. The value stays below the prime, but the error is too large to be encryption noise. */
function undecodable(round: RoundState['verified'], router: LocalRouter, vector: Float64Array): Uint8Array {
  const cipher = round.cipher();
  const encrypt = (...args: Parameters<typeof cipher.encrypt>): Uint8Array => {
    const ciphertext = cipher.encrypt(...args);
    ciphertext[(cipher.keyDimension * cipher.keyBits) / 8] ^= 1;
    return ciphertext;
  };
  const changed = { ...round, cipher: () => ({ ...cipher, encrypt }) };
  return buildContribution(changed, router.identity, vector, createSeededRandom('undecodable'), now).bytes;
}

interface Layout {
  readonly keys: readonly string[];
  readonly fields: readonly { readonly name: string; readonly scale: number; readonly centre_units: number }[];
}

/**
 * Builds the vector of router r. Each of the first nine model–task pairs k has 20·(k + r + 1) requests. Three quarters
 * of the requests succeed, and half have a quality score.
 */
function buildVector(layout: Layout, r: number): Float64Array {
  const natural: Record<string, number> = {
    samples: 1,
    successes: 0.75,
    latency: 1.25,
    quality: 0.5,
    quality_samples: 1,
    cost: 2e-6,
    cost_samples: 1,
    latency_samples: 1,
  };
  const countsLatencies = layout.fields.some(({ name }) => name === 'latency_samples');
  const values = layout.keys.flatMap((_, k) => {
    const requests = k < 9 ? 20 * (k + r + 1) : 0;
    return layout.fields.map((field) => {
      // The first pair has no latency at all, and router 0 withholds every latency.
      if (countsLatencies && field.name.startsWith('latency') && (k === 0 || r === 0)) return 0;
      const given = field.name.startsWith('quality') ? requests / 2 : requests;
      return given * (Math.round(natural[field.name] * field.scale) - field.centre_units);
    });
  });
  return new Float64Array(values);
}

/** Corrupts the first boxes and re-signs the header, so that the digests match but the boxes fail to decrypt. */
function corruptBoxes(contribution: Uint8Array, boxes: number, secretKey: Uint8Array): Uint8Array {
  const bytes = Buffer.from(contribution);
  const put = (before: Uint8Array, after: Uint8Array) => bytes.set(after, bytes.indexOf(before));
  for (let j = 0; j < boxes; j++) {
    const { encapsulation, ciphertext } = decodeCbor(bytes, 'contribution').boxes[j];
    const altered = Buffer.from(ciphertext);
    altered[0] ^= 1;
    put(ciphertext, altered);
    put(domainHash('box-digest', encapsulation, ciphertext), domainHash('box-digest', encapsulation, altered));
  }
  const { header } = decodeCbor(bytes, 'contribution');
  const { fleet } = decodeCbor(header.body, 'header');
  const key = createPrivateKey({
    key: Buffer.concat([Buffer.from('302e020100300506032b657004220420', 'hex'), secretKey]),
    format: 'der',
    type: 'pkcs8',
  });
  put(header.signature, sign(null, Buffer.concat([domainMessage('contribution', fleet), header.body]), key));
  return bytes;
}
