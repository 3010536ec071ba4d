/** Checks that restoring a router's keys never refills its budget. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import {
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  parseRouterKeys,
  type RoundSource,
  type RouterKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createSignal, stoppedClock as clock, withSave } from './support/owners-fleet';

const signal = createSignal({ 'm:t': 2000 });
const NEEDS_SAVE = /needs a `save` function.*\{ openRound: .*, save \}/;

const parse = (json: unknown): RouterKeys => parseRouterKeys(json, { clock });
const restore = (keys: RouterKeys): RouterKeys => parse(JSON.stringify(keys));
const getSpent = ({ party }: RouterKeys): number =>
  ledgerBalance(party.state.ledger, party.limits.budget, clock()).spentUnits;
const createNode = (keys: RouterKeys, source: RoundSource, previousKeys?: RouterKeys) =>
  new SecureRewardAggregatorNode(keys, source, { signalPeriodsDisjoint: true, previousKeys });

function start() {
  const keys = createSecureAggregationKeys(3, { catalogue: ['m:t'], privacy: { rounds: 2 }, periodMs: 0, clock });
  return { routers: keys.routers, router: keys.routers[0], coordinator: new SecureRewardAggregatorCoordinator(keys) };
}

describe('a node without save', () => {
  it.each<[string, (keys: RouterKeys) => RouterKeys]>([
    ['text', restore],
    ['a cloned JSON value', (keys) => parse(structuredClone(JSON.parse(JSON.stringify(keys))))],
    ['a copy of parsed keys', (keys) => ({ ...restore(keys) })],
  ])('does not contribute with keys from %s', (_, load) => {
    const { router, coordinator } = start();
    const keys = load(router);
    expect(() => createNode(keys, coordinator).encryptRewardSignal(signal)).toThrow(NEEDS_SAVE);
    expect(getSpent(keys)).toBe(0);
    expect(coordinator.performSecureAggregation({ minParticipants: 1 })).toMatchObject({ reason: 'no_round' });
  });

  it('does not contribute with keys that inherited from parsed ones', () => {
    const [first, second] = [start(), start()];
    const inheriting = createNode(first.router, first.coordinator, restore(start().router));
    const later = createNode(first.router, first.coordinator);
    const successor = createNode(second.router, second.coordinator, first.router);
    for (const node of [inheriting, later, successor])
      expect(() => node.encryptRewardSignal(signal)).toThrow(NEEDS_SAVE);
  });

  it('does not contribute with parsed keys and unparsed previous ones', () => {
    const { router, coordinator } = start();
    const node = createNode(restore(router), coordinator, start().router);
    expect(() => node.encryptRewardSignal(signal)).toThrow(NEEDS_SAVE);
  });

  it('contributes if no keys came from storage', () => {
    const { router, coordinator } = start();
    const contribution = createNode(router, coordinator, start().router).encryptRewardSignal(signal);
    expect(coordinator.collectContribution(contribution).accepted).toBe(true);
  });

  it('cannot get its keys without the parser', () => {
    const { router, coordinator } = start();
    expect(() => createNode(JSON.parse(JSON.stringify(router)), coordinator)).toThrow('parseRouterKeys');
    for (const value of [router, router.party]) expect(() => structuredClone(value)).toThrow('could not be cloned');
  });
});

describe('a node with save that restarts before every call', () => {
  function startRestarting() {
    const { routers, coordinator } = start();
    const files = routers.map((router) => JSON.stringify(router));
    const restart = (i: number) =>
      createNode(
        parse(files[i]),
        withSave(coordinator, (json) => (files[i] = json)),
      );
    const contribute = (i: number) => coordinator.collectContribution(restart(i).encryptRewardSignal(signal));
    const finish = () => coordinator.performSecureAggregation({ minParticipants: 3 });
    return { coordinator, files, restart, contribute, finish };
  }

  it('stops when its budget is spent', () => {
    const { contribute, finish } = startRestarting();
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 3; i++) contribute(i);
      expect(finish().signal?.participant_count).toBe(3);
    }
    expect(() => contribute(0)).toThrow(expect.objectContaining({ code: 'budget_exhausted' }));
  });

  it('stores its receipt', () => {
    const { files, restart, contribute } = startRestarting();
    const collected = contribute(0);
    restart(0).keepReceipt(collected.accepted ? collected.receipt : '');
    expect([...parse(files[0]).party.state.participations.values()]).toMatchObject([{ receipt: expect.anything() }]);
  });

  it('stores the refund of an aborted round', () => {
    const { coordinator, files, restart, contribute } = startRestarting();
    contribute(0);
    expect(getSpent(parse(files[0]))).toBeGreaterThan(0);
    restart(0).receiveResult(coordinator.abortRound().published ?? '');
    expect(getSpent(parse(files[0]))).toBe(0);
  });
});

it.each<[string, unknown]>([
  [
    'disk full',
    () => {
      throw new Error('disk full');
    },
  ],
  ['returned a promise', async () => undefined],
  ['invalid save', true],
])('returns no contribution if it cannot save: %s', (message, save) => {
  const { router, coordinator } = start();
  const source = withSave(coordinator, save as () => void);
  expect(() => createNode(restore(router), source).encryptRewardSignal(signal)).toThrow(message);
});

it.each(['save', 'openRound'])('leaves no unhandled rejection if an asynchronous %s fails', async (name) => {
  const { router, coordinator } = start();
  const source = { ...withSave(coordinator), [name]: () => Promise.reject(new Error('unavailable')) };
  expect(() => createNode(restore(router), source).encryptRewardSignal(signal)).toThrow();
  // An unhandled rejection would end the test process here.
  await setImmediate();
  expect(() => createNode(restore(router), source).encryptRewardSignal(signal)).toThrow(
    `\`${name}\` returned a promise`,
  );
});

describe('when a program restores the keys of a whole fleet', () => {
  const RIGHT_USE =
    /parseCoordinatorKeys\(json\), \{ save \}.*runRound.*parseRouterKeys\(json\), \{ send: .*participate/;
  const saved = JSON.parse(JSON.stringify(createSecureAggregationKeys(3, { catalogue: ['m:t'], clock })));
  const parsed = { routers: saved.routers.map(parse), coordinator: parseCoordinatorKeys(saved.coordinator, { clock }) };

  it.each([
    ['the JSON value', saved],
    ['the JSON value with parsed parties', { ...saved, ...parsed }],
    ['the JSON value with a clock', { ...saved, ...parsed, clock }],
    ['only the parsed parties', parsed],
  ])('shows the right use for %s', (_, keys) => {
    expect(() => new SecureRewardAggregatorCoordinator(keys)).toThrow(
      expect.objectContaining({ code: 'invalid', message: expect.stringMatching(RIGHT_USE) }),
    );
  });

  it.each(['openRound', 'abortRound'] as const)("shows the right use for a restored coordinator's %s", (method) => {
    const coordinator = new SecureRewardAggregatorCoordinator(parsed.coordinator, { save: () => undefined });
    expect(() => coordinator[method]()).toThrow(RIGHT_USE);
  });
});

it('returns the result when the caller repeats receiveResult after a failed save', () => {
  const { routers, router, coordinator } = start();
  const save = jest.fn();
  const node = createNode(restore(router), withSave(coordinator, save));
  for (const sender of [node, ...routers.slice(1).map((keys) => createNode(keys, coordinator))])
    coordinator.collectContribution(sender.encryptRewardSignal(signal));
  const { published = '' } = coordinator.performSecureAggregation({ minParticipants: 3 });
  save.mockImplementationOnce(() => {
    throw new Error('disk full');
  });
  expect(() => node.receiveResult(published)).toThrow('disk full');
  save.mockClear();
  expect(node.receiveResult(published)).toBeDefined();
  expect(save).toHaveBeenCalledTimes(1);
});

it('lets a node with an asynchronous connection receive a result', () => {
  const { router, coordinator } = start();
  createNode(router, coordinator).encryptRewardSignal(signal);
  const { published = '' } = coordinator.abortRound();
  const keys = restore(router);
  new SecureRewardAggregatorNode(keys, { send: async () => '', save: async () => undefined }).receiveResult(published);
  expect(getSpent(keys)).toBe(0);
});

/** Release 0.18.0 saved these fleets, of which only `owners` has signed pairs, after the first of two affordable rounds. */
describe('keys that 0.18.0 saved', () => {
  const saved: Record<string, { coordinator: object; routers: object[] }> = JSON.parse(
    readFileSync(join(__dirname, 'fixtures/keys-0.18.0.json'), 'utf8'),
  );

  it('retain their terms and their budget if they sign pairs', async () => {
    const save = (): void => undefined;
    const keys = parseCoordinatorKeys(saved['owners'].coordinator, { clock });
    const coordinator = new SecureRewardAggregatorCoordinator(keys, { save });
    const connection = { send: (message: string) => coordinator.handle(message), save };
    const routers = saved['owners'].routers.map(parse);
    const nodes = routers.map(
      (router) => new SecureRewardAggregatorNode(router, connection, { signalPeriodsDisjoint: true }),
    );
    const [outcome] = await Promise.all([
      coordinator.runRound({ collectMs: 200_000, committeeMs: 200_000 }),
      ...nodes.map((node) => node.participate(signal)),
    ]);
    expect(outcome).toMatchObject({
      signal: { aggregation_round: 2, participant_count: 3 },
      privacy: { unit: 'request', epsilon: expect.closeTo(0.5) },
    });
    expect(getSpent(routers[0]) / routers[0].party.limits.budget.units).toBeCloseTo(1);
  });

  it('pass their costs on to keys with the default terms', () => {
    const { router, coordinator } = start();
    const previous = parse(saved['request'].routers[0]);
    const node = createNode(router, withSave(coordinator), previous);
    expect(getSpent(router)).toBe(getSpent(previous));
    // One round at epsilon 1 costs more than two at epsilon 0.5.
    expect(() => node.encryptRewardSignal(signal)).toThrow(expect.objectContaining({ code: 'budget_exhausted' }));
  });

  it.each(['router', 'request'])('start no round without signed pairs (unit %s)', (unit) => {
    const rejection = expect.objectContaining({ code: 'policy', message: expect.stringContaining('previousKeys') });
    const keys = parseCoordinatorKeys(saved[unit].coordinator, { clock });
    expect(() => new SecureRewardAggregatorCoordinator(keys, { save: () => undefined })).toThrow(rejection);
    expect(() => createNode(parse(saved[unit].routers[0]), withSave(start().coordinator))).toThrow(rejection);
  });

  it('pass on the round number of the unit router, and report that its costs are omitted', () => {
    const emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation();
    const keys = createSecureAggregationKeys(3, { catalogue: ['m:t'], periodMs: 0, clock });
    const previousKeys = parseCoordinatorKeys(saved['router'].coordinator, { clock });
    const coordinator = new SecureRewardAggregatorCoordinator(keys, { previousKeys });
    const previous = parse(saved['router'].routers[0]);
    const node = createNode(keys.routers[0], withSave(coordinator), previous);
    expect([getSpent(previous) > 0, getSpent(keys.routers[0])]).toEqual([true, 0]);
    expect(node.encryptRewardSignal(signal).aggregation_round).toBe(2);
    expect(emitWarning).toHaveBeenCalledWith(expect.any(String), { code: 'secagg_costs_not_inherited' });
    emitWarning.mockRestore();
  });
});

/** Release 0.19.0 saved this fleet after the first of two affordable rounds. */
describe('keys that 0.19.0 saved', () => {
  const saved = JSON.parse(readFileSync(join(__dirname, 'fixtures/keys-0.19.0.json'), 'utf8'));
  const save = (): void => undefined;

  it('retain their budget and their terms, which have no period', async () => {
    const keys = parseCoordinatorKeys(saved.coordinator, { clock });
    const coordinator = new SecureRewardAggregatorCoordinator(keys, { save });
    const connection = { send: (message: string) => coordinator.handle(message), save };
    const routers: RouterKeys[] = saved.routers.map(parse).map(restore);
    const [outcome] = await Promise.all([
      coordinator.runRound({ collectMs: 200_000, committeeMs: 200_000 }),
      ...routers.map((router) =>
        new SecureRewardAggregatorNode(router, connection, { signalPeriodsDisjoint: true }).participate(signal),
      ),
    ]);
    expect(outcome.signal).toMatchObject({ aggregation_round: 2, participant_count: 3 });
    expect(getSpent(routers[0]) / routers[0].party.limits.budget.units).toBeCloseTo(1);
  });

  it('show no result to a stranger', async () => {
    const coordinator = new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(saved.coordinator), { save });
    const response = await coordinator.handle({ type: 'poll', party: 'router-0' });
    expect(JSON.parse(response).error.message).toContain('0.20.0 or later');
  });

  it('start the first period of their successors', () => {
    const createKeys = () => createSecureAggregationKeys(3, { catalogue: ['m:t'], clock });
    const previousKeys = parseCoordinatorKeys(saved.coordinator, { clock });
    expect(() => new SecureRewardAggregatorCoordinator(createKeys(), { previousKeys }).openRound()).toThrow(
      'one round per period',
    );
    const keys = createKeys();
    const source = withSave(new SecureRewardAggregatorCoordinator(keys));
    const node = createNode(keys.routers[0], source, parse(saved.routers[0]));
    expect(() => node.encryptRewardSignal(signal)).toThrow('once per period');
  });
});
