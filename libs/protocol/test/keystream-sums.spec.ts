/** A member generates the keystreams for its answers once, although a round with a minimum has two openings. */
import { wipe } from '@secagg/crypto';
import { type Bytes, type Decision, type Signed } from '@secagg/schema';
import { decisionMessage, memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { answer } from '../src/core/member/answer';
import { type OpenedViews, openViews, wipeSeeds } from '../src/core/member/check-views';
import { decidedSet } from '../src/core/member/vote';
import { createAudit, MinimumRound } from './support/minimum-round';
import { catchCode } from './support/scenario';

const scenario = new MinimumRound().contribute().openPresence();
const { verified, proposal, decision } = scenario.round;
const { state } = scenario.fleet.members[0];
const MEMBER = 0 as OpenedViews['member'];

/** Opens the boxes, as a member does after a restart. */
function open(): OpenedViews {
  const { views } = memberViewsMessage.decode(scenario.fleet.coordinator.views(scenario.key, MEMBER));
  return openViews(verified, MEMBER, state.seats.get(verified.config.epoch)?.secrets?.kemSecret as Bytes, views);
}

function createAnswer(opened: OpenedViews, opening: 'first' | 'second') {
  const decided = decidedSet(
    opened,
    proposal?.signed as Signed,
    decisionMessage.encode(decision?.decision as Decision),
  );
  const audited = createAudit(decided.decision.hash, verified.dimension, Infinity);
  const wanted = verified.epoch.pieces.map((piece) => ({ group: 0, piece }));
  return answer(state, opened, { ...decided, presence: opening === 'second' ? audited : undefined }, wanted).reply;
}

it('gives the same second answer as after a restart, without the seeds', () => {
  const opened = open();
  createAnswer(opened, 'first');
  for (const seeds of opened.seeds) wipe(...(seeds?.values() ?? []));
  expect(createAnswer(opened, 'second')).toEqual(createAnswer(open(), 'second'));
});

it('wipes the cached sums with the seeds, but not an answer', () => {
  const opened = open();
  const sent = createAnswer(opened, 'second');
  const [sums] = opened.keystreamSums?.values() ?? [];
  wipeSeeds(opened);
  expect(sums.map(([, words]) => words.some(Boolean))).toEqual([false, false, false]);
  expect(sent).toEqual(createAnswer(open(), 'second'));
});

it('leaves no keystream key in memory if seeds are missing', () => {
  const keys: Bytes[] = [];
  const pad: typeof verified.pad = (router) => ({
    ...verified.pad(router),
    streamKeys: (pieces, seeds) => {
      const derived = verified.pad(router).streamKeys(pieces, seeds);
      keys.push(...derived);
      return derived;
    },
  });
  const opened = { ...open(), round: { ...verified, pad } };
  const seeds = opened.seeds.pop();
  expect(catchCode(() => createAnswer(opened, 'first'))).toBe('recovery_failed');
  opened.seeds.push(seeds);
  createAnswer(opened, 'first');
  expect(new Set(keys.map((key) => key.some(Boolean)))).toEqual(new Set([false]));
});
