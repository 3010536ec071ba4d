/**
 * The fuzzer's fixture for verified inputs. It has the same rounds as the basic fixture, but one router signs a false
 * verifier share in each, so that reports contain disputes. A further round produces every form of input evidence.
 */
import { boxPlaintext } from '@secagg/crypto/internal/replication/seeds';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { report } from '@secagg/protocol/internal/core/member/vote';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type LocalRouter } from '@secagg/protocol/internal/local/local-router';
import { type Bytes, type MemberIndex, type RandomBytes, type Report } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { reportMessage } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { createFixture, type Fixture, now, plan, type Variant } from './fixture';

/** The index of the router that signs false shares, and of the router whose proof fails. */
const SHARE_FORGER = 4;
const PROOF_FORGER = 5;
/** The index of the member that confirms a false share, and of the member that disputes a true one. */
const CONFIRMER = 2;
const DISPUTER = 3;

/** The parties that misbehave in the fixture. Evidence about verified inputs must never name another party. */
export const GUILTY = {
  'invalid-input': [SHARE_FORGER, PROOF_FORGER].map((index) => `router-${index}`),
  'wrong-check': [CONFIRMER, DISPUTER].map((index) => `router-${index}`),
};

const forge = (round: VerifiedRound, { identity }: LocalRouter, forgery: Forgery, random: RandomBytes): Bytes =>
  buildContribution(round, identity, new Float64Array(round.dimension).fill(1e6), random, now, forgery).bytes;

function buildVector({ config }: VerifiedRound, requests: number): Float64Array {
  const request = { model: 'm', task: 'a', success: true, latency_s: 1.3 };
  return accumulate(config.layout, new Array<typeof request>(requests).fill(request)).vector;
}

type Terms = Pick<Variant, 'cluster' | 'policy'>;

/** The policies with proofs. They have no periods, because the fixture's rounds overlap. */
export const PROVEN_TERMS: Readonly<Record<string, Terms>> = {
  'signed pairs': {
    cluster: {
      privacy_units: ['request'],
      layout: createSignedLayout({ pairs: { models: ['m'], tasks: ['a'], maxRequests: 10 } }),
    },
    policy: RECOMMENDED_FLEET_TERMS,
  },
};

export function createVerifiedFixture(seed: string, terms: Terms): Fixture {
  const fixture = createFixture(seed, {
    ...terms,
    buildVector: (round, index) => buildVector(round, index + 1),
    forge: (round, router, index, random) =>
      index === SHARE_FORGER ? forge(round, router, 'false-share', random) : undefined,
  });
  return { ...fixture, messages: new Map([...fixture.messages, [evidenceMessage.type, collectEvidence(fixture)]]) };
}

/** Runs a round with all four attacks, and returns the evidence that the coordinator stored. */
function collectEvidence({ fleet, random, opened, memberOf, voteSecrets }: Fixture): Bytes[] {
  const { coordinator, routers } = fleet;
  const { key } = fleet.announce({ ...plan, durationMs: 1000 }, now);
  const round = roundOf(coordinator.state, key).verified;
  for (const { identity } of routers.slice(0, 2))
    coordinator.contribute(key, buildContribution(round, identity, buildVector(round, 1), random, now).bytes);
  coordinator.contribute(key, forge(round, routers[SHARE_FORGER], 'false-share', random));
  unlessRefused(() => coordinator.contribute(key, forge(round, routers[PROOF_FORGER], 'invalid-proof', random)));
  coordinator.tick(now + 1000);

  const send = (member: number, change: Partial<Report>): void => {
    const honest = reportMessage.decode(report(memberOf(member).state, opened(key, member)).reply.body);
    const signed = signDocument(reportMessage, round.config.fleet, { ...honest, ...change }, voteSecrets[member]);
    coordinator.takeReport(key, signed);
  };
  const trueSeeds = opened(key, DISPUTER).seeds[0] ?? new Map();
  const seeds = boxPlaintext(round.epoch.pieces, DISPUTER as MemberIndex, trueSeeds);
  send(1, {});
  send(CONFIRMER, { usable: Uint8Array.of(0b111), disputes: undefined });
  send(DISPUTER, { usable: Uint8Array.of(0b010), disputes: [{ index: 0, seeds }] });

  const evidence = [...coordinator.state.misbehaviour.values()].map((entry) => entry.evidence);
  if (evidence.length !== 4) throw new Error(`expected evidence against 4 parties, got ${evidence.length}`);
  return evidence;
}
