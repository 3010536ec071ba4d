/** A round with a minimum of three routers per pair, in which five routers use the models to different degrees. */
import { unpack } from '@secagg/crypto/internal/pad/words';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { type Bytes } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { publishedResult } from '../../src/core/result/published-result';
import { type VerifiedPresence } from '../../src/core/round/openings';
import { buildContribution } from '../../src/core/router/contribute';
import { type LocalFleet } from '../../src/local/local-fleet';
import { type LocalRouter } from '../../src/local/local-router';
import { now, plan, quietFleet, random, Scenario, type Work } from './scenario';

export const REQUESTS = 40;
/** The number of requests that each router has for a model. */
const USAGE = {
  all: [100, 100, 100, 100, 100],
  lone: [0, 100, 0, 0, 0],
  three: [0, 0, REQUESTS, REQUESTS, 100],
  tokens: [0, 100, 2, 2, 2],
  two: [0, 100, 100, 0, 0],
};

/** Stands in for a member's audit of the first opening, in which every word had this value. */
export const createAudit = (decisionHash: Bytes, dimension = 0, value = 0): VerifiedPresence => ({
  decisionHash,
  completed: 1,
  size: 5,
  values: new Float64Array(dimension).fill(value),
  ciphertextSum: new Uint8Array(0),
});

export function createMinimumFleet(measures = ['success', 'quality']): LocalFleet {
  const pairs = { models: Object.keys(USAGE), maxRequests: 100, minimum: { routers: 3, requests: REQUESTS } };
  const layout = createSignedLayout({ measures, pairs });
  return quietFleet(4, 2, 5, {
    policy: { protocol_versions: [1, 5] },
    cluster: { privacy_units: ['request'], layout },
  });
}

export class MinimumRound extends Scenario {
  constructor(fleet = createMinimumFleet(), openMs = now) {
    const privacy = { ...plan.privacy, rho: 1, assumedColluders: 1 };
    super(fleet, { keys: [], suite: 'pad', minParticipantsPerGroup: 4, privacy }, openMs);
  }

  override createVector(router: LocalRouter): Float64Array {
    const r = this.fleet.routers.indexOf(router);
    const rows = Object.entries(USAGE).flatMap(([model, counts]) =>
      Array.from({ length: counts[r] }, () => ({ model, task: 'general', success: true, latency_s: 2 })),
    );
    return accumulate(this.config.layout, rows).vector;
  }

  /** Makes the coordinator accept, without any check, that the first router has this presence in every pair. */
  claimPresence(requests: number, forgery?: Forgery): this {
    const { fields } = this.config.layout;
    const vector = new Float64Array(this.dimension).map((_, i) => {
      const { name, scale } = fields[i % fields.length];
      return name === 'presence' ? requests * scale : 0;
    });
    const [{ identity }, ...others] = this.fleet.routers;
    const { bytes } = buildContribution(this.round.verified, identity, vector, random, now, forgery);
    const event = { type: 'contribution-accepted', key: this.key, router: identity.id, bytes } as const;
    this.fleet.coordinator.commit({ events: [event], reply: undefined });
    return this.contribute(others);
  }

  /** Runs the committee until the coordinator has completed this many openings. */
  openPresence(members: readonly Work[] = this.fleet.members, completed = 1): this {
    const { coordinator } = this.fleet;
    for (let step = 0; step < 40; step++) {
      const atMs = this.closeMs + 250 * step;
      coordinator.tick(atMs);
      if (this.round.presence?.completed === completed) return this;
      for (const member of members) member.work(coordinator, atMs);
    }
    throw new Error('the opening did not complete');
  }

  listOpenModels(): string[] {
    return Object.keys(publishedResult(this.audit()).signal.reward_signals).map((key) => key.split(':')[0]);
  }

  /** Returns the models for which any of the pieces has a nonzero mask apart from presence. */
  listUnmasked(pieces: readonly { readonly words: Bytes }[]): string[] {
    const { keys, fields } = this.config.layout;
    const masks = pieces.map(({ words }) => unpack(words, 48, this.dimension));
    const isUnmasked = (k: number): boolean =>
      fields.some(({ name }, f) => name !== 'presence' && masks.some((words) => words[k * fields.length + f] !== 0));
    return keys.filter((_, k) => isUnmasked(k)).map((key) => key.split(':')[0]);
  }
}
