/**
 * Draws small histories, leaves out each request in turn, and compares what the node would contribute. With the draws
 * fixed, one request may cause one exchange, in one pair and one round, within the norm that the ledger is charged for.
 */
import { UnsafeDraw } from '@secagg/test-support/random';
import { RetainedNames } from '../../src/store/observations/links/retained-names';
import { useTestFolder } from '../support/test-directory';
import {
  compareRounds,
  type Difference,
  type History,
  isOneExchange,
  ReplayedStore,
  type StoreEvent,
  type Variant,
} from './replayed-store';
import { EXTREMES, observe, parseSpans, publish, score, send, withdraw } from './reports';

const FEATURES = [
  'trial',
  'aborts',
  'withdrawals',
  'expiry',
  'policies',
  'restarts',
  'aliases',
  'scores',
  'spans',
] as const;
type Feature = (typeof FEATURES)[number];

const SEED = process.env.TEST_PROPERTY_SEED ?? '1';
const HISTORIES = Number(process.env.TEST_NEIGHBOUR_HISTORIES ?? 2);
const NAMES = ['a', 'a', 'a', 'openai/a', 'b', 'b-2024-08-06', 'c', 'x', 'y'];
const MIN_TRIAL_DRAW = -(2 ** 32);

const directory = useTestFolder();
let store: ReplayedStore;
beforeEach(() => {
  store = new ReplayedStore(directory());
});
afterEach(() => {
  store.close();
  jest.restoreAllMocks();
});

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
  return { models: ['a', 'b'], requestsPerPair: 1 + random.below(5), settings, events: rounds, requests };
}

async function* listNeighbours(features: readonly Feature[], histories: number, variant?: Variant) {
  for (let index = 0; index < histories; index++) {
    const seed = `${SEED} ${features.join()} ${index}`;
    const history = await drawHistory(features, seed);
    const complete = store.replay(history, undefined, variant);
    for (let tag = 0; tag < history.requests; tag++)
      yield { seed, tag, ...compareRounds(complete, store.replay(history, tag, variant)) };
  }
}

it.each<[string, readonly Feature[]]>([
  ['limits and periods', []],
  ...FEATURES.map((feature): [string, Feature[]] => [feature, [feature]]),
  ['everything together', FEATURES],
])('causes at most one exchange with %s', async (_, features) => {
  const neighbours: Difference[] = [];
  for await (const neighbour of listNeighbours(features, HISTORIES)) neighbours.push(neighbour);
  expect(neighbours.filter((neighbour) => !isOneExchange(neighbour))).toEqual([]);
  expect(neighbours.some(({ factor }) => factor > 0)).toBe(true);
});

describe('the search', () => {
  async function findsNeighbour(features: Feature[], variant: Variant, isWrong: (found: Difference) => boolean) {
    for await (const neighbour of listNeighbours(features, 200, variant)) if (isWrong(neighbour)) return true;
    return false;
  }

  it('exceeds the charge with the weights of a fleet without quotas', async () => {
    expect(await findsNeighbour([], { hasOldNoise: true }, ({ factor }) => factor > 1)).toBe(true);
  });

  it('changes two pairs with a shared store', async () => {
    expect(await findsNeighbour([], { hasSharedStore: true }, ({ pairs }) => pairs > 1)).toBe(true);
  });

  it('changes two pairs if scores find only remembered requests', async () => {
    jest.spyOn(RetainedNames.prototype, 'find').mockReturnValue([]);
    expect(await findsNeighbour(['scores'], {}, ({ pairs }) => pairs > 1)).toBe(true);
  });
});
