/** The option `previousKeys`, with which a router retains its spending when the classes get new keys. */
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import {
  createSecureAggregationKeys,
  parseRouterKeys,
  type RouterKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createSignal, withSave } from './support/owners-fleet';

const DAY_MS = 86_400_000;
const START_MS = Date.UTC(2026, 0, 1);
const signal = createSignal({ 'm:t': 1000 });
let nowMs: number;
const clock = () => nowMs;
beforeEach(() => void (nowMs = START_MS));

const restore = (keys: RouterKeys): RouterKeys => parseRouterKeys(JSON.stringify(keys), { clock });

/** Creates keys with a budget for four rounds, and a node for each router. */
function start(options: object = {}, previous: readonly RouterKeys[] = [], size = 3) {
  const defaults = { catalogue: ['m:t'], minParticipants: size, periodMs: 0, privacy: { rounds: 4 } } as const;
  const keys = createSecureAggregationKeys(size, { ...defaults, clock, ...options });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const createNode = (router: RouterKeys, previousKeys?: RouterKeys) =>
    new SecureRewardAggregatorNode(router, withSave(coordinator), { signalPeriodsDisjoint: true, previousKeys });
  const nodes = keys.routers.map((router, i) => createNode(router, previous[i] && restore(previous[i])));
  function run({ sent = signal, isSettled = true, minParticipants = size } = {}): void {
    for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(sent));
    const published =
      coordinator.performSecureAggregation({ minParticipants }).published ?? coordinator.abortRound().published;
    if (isSettled) for (const node of nodes) node.receiveResult(published ?? '');
  }
  /** Runs rounds until a budget is exhausted, and returns their number. */
  function exhaust(): number {
    for (let rounds = 0; ; rounds++)
      try {
        run();
      } catch (error) {
        expect(error).toMatchObject({ code: 'budget_exhausted' });
        return rounds;
      }
  }
  return { keys, routers: keys.routers, createNode, run, exhaust };
}

const getSpent = ({ party }: RouterKeys, atMs = nowMs): number =>
  ledgerBalance(party.state.ledger, party.limits.budget, atMs).spentUnits;

describe.each([
  ['random cluster hashes', {}],
  ['a fixed cluster hash', { clusterHash: 'ab'.repeat(32) }],
  ['one owner', { owners: 'one', clusterHash: 'ab'.repeat(32) }],
])('with %s', (_, options) => {
  it('shares one budget across two rotations', () => {
    const first = start(options);
    first.run();
    first.run({ isSettled: false });
    const second = start(options, first.routers);
    second.run();
    expect(start(options, second.routers).exhaust()).toBe(1);
  });
});

it('gives only a new router a full budget', () => {
  const old = start();
  old.run();
  const { routers } = start({}, old.routers, 4);
  const spent = getSpent(old.routers[0]);
  expect(spent).toBeGreaterThan(0);
  expect(routers.map((router) => getSpent(router))).toEqual([spent, spent, spent, 0]);
});

it('returns each cost on the same day as the old keys', () => {
  const old = start({ owners: 'one' });
  for (const isSettled of [true, false, true]) {
    old.run({ isSettled });
    nowMs += 2 * DAY_MS;
  }
  const listSpent = (keys: RouterKeys) => Array.from({ length: 60 }, (_, day) => getSpent(keys, nowMs + day * DAY_MS));
  const expected = listSpent(old.routers[0]);
  expect(new Set(expected).size).toBe(4);
  expect(listSpent(restore(start({ owners: 'one' }, old.routers).routers[0]))).toEqual(expected);
});

it('inherits from keys that have expired', () => {
  const old = start();
  nowMs += 360 * DAY_MS;
  old.run();
  nowMs += 10 * DAY_MS;
  expect(start({}, old.routers).exhaust()).toBe(3);
});

describe('when a node receives the same keys again', () => {
  it('charges nothing after a restart', () => {
    const old = start();
    old.run();
    const { routers, createNode } = start({}, old.routers);
    const restarted = restore(routers[0]);
    createNode(restarted, old.routers[0]);
    expect(getSpent(restarted)).toBe(getSpent(old.routers[0]));
  });

  it('charges nothing for the keys before the previous ones', () => {
    const first = start();
    first.run();
    const { routers, createNode } = start({}, start({}, first.routers).routers);
    createNode(routers[0], first.routers[0]);
    expect(getSpent(routers[0])).toBe(getSpent(first.routers[0]));
  });
});

describe('when a node first receives outdated keys', () => {
  it('adds the later costs of the same keys', () => {
    const old = start();
    old.run();
    const { routers, createNode, exhaust } = start({}, old.routers);
    old.run();
    createNode(routers[0], restore(old.routers[0]));
    expect(exhaust()).toBe(2);
  });

  it('adds only the new costs of their successor', () => {
    const first = start();
    first.run();
    const second = start({}, first.routers);
    second.run();
    const { routers, createNode, exhaust } = start({}, first.routers);
    createNode(routers[0], second.routers[0]);
    expect(exhaust()).toBe(2);
  });
});

it('exports the inherited spending before the first round', () => {
  const old = start();
  old.run();
  const privacyBudget = jest.fn();
  const metrics = { messageRefused: jest.fn(), roundFailed: jest.fn(), roundImplausible: jest.fn(), privacyBudget };
  const options = { metrics, previousKeys: old.routers[0] };
  new SecureRewardAggregatorNode(start().routers[0], { openRound: jest.fn() }, options);
  expect([...privacyBudget.mock.calls[0][0].values()]).toMatchObject([{ spent: expect.closeTo(0.5) }]);
});

it('adds to the costs of keys that are already in use', () => {
  const [old, current] = [start(), start()];
  old.run();
  current.run();
  current.createNode(current.routers[0], old.routers[0]);
  expect(current.exhaust()).toBe(2);
});

describe('the last signal', () => {
  const clusterHash = 'ab'.repeat(32);
  const at = (minutes: number): string => new Date(START_MS + minutes * 60_000).toISOString();
  const covering = (from: number, to: number) => ({ sent: { ...signal, period_start: at(from), timestamp: at(to) } });
  const duplicate = expect.objectContaining({ code: 'duplicate' });

  it('cannot be sent again with the new keys', () => {
    const old = start();
    old.run(covering(-20, -10));
    expect(() => start({}, start({}, old.routers).routers).run(covering(-20, -10))).toThrow(duplicate);
  });

  it('still counts after a new round with its number aborts', () => {
    const old = start({ clusterHash });
    old.run(covering(-20, -10));
    const { run } = start({ clusterHash }, old.routers);
    run({ ...covering(-10, 0), minParticipants: 4 });
    expect(() => run(covering(-15, 0))).toThrow(duplicate);
    expect(() => run(covering(-10, 0))).not.toThrow();
  });

  it('may be sent again if its round was aborted', () => {
    const old = start();
    old.run({ ...covering(-20, -10), minParticipants: 4 });
    expect(() => start({}, old.routers).run(covering(-20, -10))).not.toThrow();
  });
});

describe.each(['participate', 'serveCommittee'] as const)('%s', (method) => {
  function connect(save: (json: string) => void) {
    const old = start();
    old.run();
    const stop = new AbortController();
    const send = jest.fn(() => (stop.abort(), Promise.reject(new Error('offline'))));
    const node = new SecureRewardAggregatorNode(start().routers[0], { send, save }, { previousKeys: old.routers[0] });
    const options = { abortSignal: stop.signal };
    const finished = method === 'participate' ? node.participate(signal, options) : node.serveCommittee(options);
    return { send, finished, spent: getSpent(old.routers[0]) };
  }

  it('saves the inherited costs', async () => {
    let saved = '';
    const { finished, spent } = connect((json) => (saved = json));
    await finished.catch(() => undefined);
    expect(getSpent(parseRouterKeys(saved))).toBe(spent);
  });

  it('sends nothing if that save fails', async () => {
    const { send, finished } = connect(() => {
      throw new Error('disk full');
    });
    await expect(finished).rejects.toThrow('disk full');
    expect(send).not.toHaveBeenCalled();
  });
});

it('rejects new keys with a decay, and leaves them unchanged', () => {
  const old = start();
  old.run();
  const { routers, createNode } = start({ privacy: { decay: 0.1 } });
  const keys = restore(routers[0]);
  expect(() => createNode(keys, old.routers[0])).toThrow('create the new keys without privacy.decay');
  expect(JSON.stringify(keys)).toBe(JSON.stringify(routers[0]));
});

it("rejects anything but another router's keys, without quoting it", () => {
  const { keys, routers, createNode } = start();
  const json = JSON.stringify(routers[1]);
  for (const value of [json, JSON.parse(json), keys, keys.coordinator, null, restore(routers[0])])
    expect(() => createNode(routers[0], value)).toThrow(/^invalid previousKeys: [\w ,.;']+$/);
});
