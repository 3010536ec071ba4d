import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type ClusterHash } from '@secagg/schema';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { findMinVectorAfter, type VectorRoundParts } from './vector-rounds';
import { VectorService } from './vector-service';

const cluster = 'c'.repeat(16) as ClusterHash;
const hash = new Uint8Array(32);
const abort = voteBodyMessage.encode({
  v: 1,
  fleet: 'local',
  cluster,
  round: 4 as never,
  epoch_hash: hash,
  config_hash: hash,
  kind: 'abort',
  reason: 'no_valid_proposal',
});

/** Creates a node whose latest result is that of round 3, and which knows that round 4 was aborted. */
function createRouter(isCatchingUp: boolean): VectorRoundParts {
  const config = { cluster, privacyUnit: 'router' } as const;
  const store = {
    journal: { hasBegun: true, state: { participations: new Map() } },
    vectorResults: { latestRound: () => 3 },
    decided: { decisionBody: (key: string) => (key === roundKey(cluster, 4) ? abort : undefined) },
  };
  const progress = { reportedRound: undefined, isCatchingUp, undecided: new Set<string>() };
  const vectors = new VectorService(config, store as never, {} as never, () => undefined);
  vectors.followRounds(() => progress);
  return { config, store, vectors, now: () => 0 } as unknown as VectorRoundParts;
}

describe('while the node is fetching missed rounds', () => {
  it('excludes a vector that a missed round may have outdated', () => {
    expect(findMinVectorAfter(createRouter(true), 7)).toBe(6);
  });

  it('accepts a vector that only an aborted round has followed', () => {
    expect(findMinVectorAfter(createRouter(true), 5)).toBe(3);
  });
});

describe('when the node has caught up', () => {
  it('accepts a vector that follows the latest result', () => {
    expect(findMinVectorAfter(createRouter(false), 7)).toBe(3);
  });
});
