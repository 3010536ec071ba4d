/** Draws small histories of a node's store from a seed, and replays their neighbours. */
import { UnsafeDraw } from '@secagg/test-support/random';
import { compareRounds, type History, type ReplayedStore, type StoreEvent, type Variant } from './replayed-store';
import { EXTREMES, observe, parseSpans, publish, score, send, withdraw } from './reports';

export const FEATURES = [
  'trial',
  'aborts',
  'withdrawals',
  'expiry',
  'policies',
  'restarts',
  'aliases',
  'scores',
  'spans',
  'a limit on scores',
] as const;
export type Feature = (typeof FEATURES)[number];

const NAMES = ['a', 'a', 'a', 'openai/a', 'b', 'b-2024-08-06', 'c', 'x', 'y'];
const MIN_TRIAL_DRAW = -(2 ** 32);

/** The three spans of a call have two places until the middle one arrives, so only one such call fits the margin. */
async function drawCall(random: UnsafeDraw, tag: number, model: string, hasMargin: boolean): Promise<StoreEvent[]> {
  const outcomes = Array.from({ length: hasMargin ? 3 : 2 }, () => random.chance(0.7));
  const rows = await parseSpans(tag, model, outcomes);
  const order = hasMargin
    ? [2, 0, 1]
    : random.pick([
        [0, 1],
        [1, 0],
      ]);
  return order.map((depth) => send({ tag, row: rows[depth], draw: random.below(60) }));
}

function drawFaults(random: UnsafeDraw, happens: (feature: Feature) => boolean, nowMs: number): StoreEvent[] {
  const events: StoreEvent[] = [];
  if (happens('aborts'))
    events.push(
      ...random.pick<StoreEvent[]>([[{ kind: 'claim' }], [{ kind: 'settle', outcome: 'unused' }], publish()]),
    );
  if (happens('expiry')) events.push({ kind: 'expire', beforeMs: random.below(nowMs) });
  if (happens('policies'))
    events.push({ kind: 'policy', models: ['a', ...['b', 'b-2024-08-06', 'c', 'x'].filter(() => random.chance(0.5))] });
  if (happens('restarts'))
    events.push({ kind: 'restart', maxObservations: random.pick([undefined, 14 + random.below(40)]) });
  if (happens('aliases'))
    events.push({ kind: 'restart', aliases: { [random.pick(NAMES)]: random.pick(NAMES), y: 'b' } });
  return events;
}

async function drawHistory(features: readonly Feature[], seed: string): Promise<History & { requests: number }> {
  const random = new UnsafeDraw(seed);
  const has = (feature: Feature): boolean => features.includes(feature);
  const happens = (feature: Feature): boolean => has(feature) && random.chance(0.25);
  const requests = 14 + random.below(8);
  const names = Array.from({ length: 4 }, () => random.pick(NAMES));
  // Duplicates at the edge of the remembered ids are a known exception, so a history has either that edge or them.
  const hasEdge = has('scores') && (!has('withdrawals') || random.chance(0.5));
  const remembered = 3 + random.below(3);
  const threeSpans = has('spans') && features.length === 1 ? random.below(requests) : -1;
  const events: StoreEvent[] = [];
  for (let tag = 0; tag < requests;) {
    const first = tag;
    if (tag === threeSpans || (has('spans') && random.chance(0.5)))
      events.push(...(await drawCall(random, tag, random.pick(names), tag++ === threeSpans)));
    else {
      const reports = Array.from({ length: Math.min(requests - tag, hasEdge ? 1 : 1 + random.below(5)) }, () => {
        const draw = random.below(60) + (has('trial') && random.chance(0.3) ? MIN_TRIAL_DRAW : 0);
        const quality = has('scores') ? undefined : random.pick([0, 1, undefined]);
        return observe(tag++, random.pick(names), draw, { ...random.pick(EXTREMES), quality });
      });
      events.push(send(...reports));
    }
    // Most scores arrive exactly when the node forgets their request. Some are much later, and some are early.
    const scored = random.chance(0.7) ? tag - remembered : random.below(tag + 2);
    if (has('scores') && scored >= 0) events.push(send(score(scored, random.below(2))));
    if (!hasEdge && !has('spans') && happens('withdrawals')) events.push(send(withdraw(random.below(first + 1))));
    events.push(...drawFaults(random, happens, events.length));
  }
  const settings = {
    // Each pair has between 2 and 10 places. With at least 5, one is spare.
    maxObservations: threeSpans >= 0 ? 23 + random.below(9) : 9 + random.below(40),
    maxRequestsPerRound: random.pick([undefined, 2 + random.below(8)]),
    maxRememberedRequests: hasEdge ? remembered : undefined,
    scoresPerPair: random.below(5),
  };
  const startMs = random.pick([undefined, random.below(events.length)]);
  const rounds = [...events, ...publish(startMs)];
  const maxScores = has('a limit on scores') ? 1 + random.below(2) : undefined;
  const requestsPerPair = (maxScores ?? 0) + 1 + random.below(5);
  return { models: ['a', 'b'], requestsPerPair, maxScores, settings, events: rounds, requests };
}

/** Leaves out each request of each history in turn, and yields the difference in the published rounds. */
export async function* listNeighbours(
  store: ReplayedStore,
  features: readonly Feature[],
  histories: { readonly seed: string; readonly count: number },
  variant?: Variant,
) {
  for (let index = 0; index < histories.count; index++) {
    const seed = `${histories.seed} ${features.join()} ${index}`;
    const history = await drawHistory(features, seed);
    const complete = store.replay(history, undefined, variant);
    for (let tag = 0; tag < history.requests; tag++)
      yield { seed, tag, ...compareRounds(complete, store.replay(history, tag, variant)) };
  }
}
