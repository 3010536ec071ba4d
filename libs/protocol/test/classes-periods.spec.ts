/** Checks that every sum of the classes covers one common period, even if the coordinator is malicious. */
import { type Bytes, transcriptMessage } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import {
  createSecureAggregationKeys,
  type LocalSignal,
  parseCoordinatorKeys,
  parseRouterKeys,
  type RouterKeys,
  type SecureAggregationKeys,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createSignal, stoppedClock, TINY_FLEET, withSave } from './support/owners-fleet';

const PERIOD_MS = 6 * HOUR_MS;
const SHORTEST_MS = 0.9 * PERIOD_MS;
const START_MS = stoppedClock();
const PATIENT = { collectMs: 200_000, committeeMs: 200_000 };
const undated = createSignal({ 'm:t': 2000 });

let nowMs: number;
const clock = (): number => nowMs;
beforeEach(() => void (nowMs = START_MS));

const createDated = (spanMs: number, endMs = nowMs): LocalSignal => ({
  ...undated,
  period_start: new Date(endMs - spanMs).toISOString(),
  timestamp: new Date(endMs).toISOString(),
});
const matchError = (code: string, text: string): Error =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });
const TOO_SOON = matchError('policy', 'once per period');
const readConfig = (open: Bytes) => roundConfigMessage.decode(openRoundMessage.decode(open).announcement.body);

/** Creates four routers, of which a round needs three. Each node restarts from its saved keys before every call. */
function start(options: Partial<SecureAggregationOptions> = {}, previous: readonly RouterKeys[] = []) {
  const keys = createSecureAggregationKeys(4, { catalogue: ['m:t'], clock, ...options });
  const skew = { ms: 0 };
  const coordinator = new SecureRewardAggregatorCoordinator({ ...keys, clock: () => nowMs + skew.ms });
  const files = keys.routers.map((router) => JSON.stringify(router));
  const load = (i: number): RouterKeys => parseRouterKeys(files[i], { clock });
  const restart = (i: number) =>
    new SecureRewardAggregatorNode(
      load(i),
      withSave(coordinator, (json) => (files[i] = json)),
      { signalPeriodsDisjoint: true, previousKeys: previous[i] },
    );
  function contribute(signal: LocalSignal, routers = [0, 1, 2]): void {
    for (const i of routers) coordinator.collectContribution(restart(i).encryptRewardSignal(signal));
  }
  function run(signal = undated, routers?: number[]) {
    contribute(signal, routers);
    return coordinator.performSecureAggregation({ minParticipants: 1 });
  }
  function abort(refunded = [0, 1, 2]): void {
    const { published = '' } = coordinator.abortRound();
    for (const i of refunded) restart(i).receiveResult(published);
  }
  return { keys, coordinator, skew, load, restart, contribute, run, abort };
}

describe.each([
  ['the default minimum', {}],
  ['a minimum below three quarters', { minParticipants: 2 }],
])('with %s', (_, options) => {
  it('runs the first round immediately, and the next after a period', () => {
    const { coordinator, run } = start(options);
    expect(run(createDated(1)).signal?.aggregation_round).toBe(1);
    nowMs += SHORTEST_MS - 1;
    expect(() => coordinator.openRound()).toThrow(matchError('policy', '2026-01-01T05:24:00.000Z'));
    nowMs++;
    expect(run(createDated(SHORTEST_MS)).signal?.aggregation_round).toBe(2);
  });

  it('rejects an early round that the coordinator has dated later', () => {
    const fleet = start(options);
    fleet.run();
    fleet.skew.ms = PERIOD_MS;
    nowMs += SHORTEST_MS - 1;
    const before = JSON.stringify(fleet.load(0));
    expect(() => fleet.restart(0).encryptRewardSignal(undated)).toThrow(TOO_SOON);
    expect(JSON.stringify(fleet.load(0))).toBe(before);
  });

  it('rejects the signal of an earlier period', () => {
    const { run, contribute } = start(options);
    const late = createDated(PERIOD_MS);
    run(late);
    nowMs += PERIOD_MS;
    expect(() => contribute(late, [3])).toThrow(matchError('stale_round', 'missed its round'));
  });
});

it('rejects the requests of a missed period in a later signal', () => {
  const { run, contribute } = start();
  run(createDated(PERIOD_MS));
  nowMs += PERIOD_MS;
  expect(() => contribute(createDated(2 * PERIOD_MS), [3])).toThrow(matchError('policy', 'this router missed'));
  expect(run(createDated(PERIOD_MS), [1, 2, 3]).signal?.participant_count).toBe(3);
});

it('runs daily rounds with signals of a day', () => {
  const { run } = start();
  for (const round of [1, 2]) {
    expect(run(createDated(DAY_MS)).signal?.aggregation_round).toBe(round);
    nowMs += DAY_MS;
  }
});

it('continues after a late round although the nodes are minutes behind', () => {
  const { run, skew } = start();
  skew.ms = 7 * MINUTE_MS;
  // One late round delays the dates of all later rounds.
  for (const hours of [0, 6.5, 12, 18]) {
    nowMs = START_MS + hours * HOUR_MS;
    expect(run().signal?.participant_count).toBe(3);
  }
});

it('rejects a round that the coordinator has left open for a period', () => {
  const { keys, coordinator } = start();
  const open = coordinator.openRound();
  nowMs += PERIOD_MS;
  const node = new SecureRewardAggregatorNode(keys.routers[0], { openRound: () => open });
  expect(() => node.encryptRewardSignal(undated)).toThrow(matchError('stale_round', 'must abort'));
});

describe('after an aborted round', () => {
  it.each([0, 1])('accepts the same signal again after %d earlier rounds', (earlier) => {
    const { run, contribute, abort } = start();
    if (earlier) run(createDated(1));
    nowMs += PERIOD_MS;
    const signal = createDated(earlier ? PERIOD_MS : 1000);
    for (let attempt = 0; attempt < 2; attempt++) {
      contribute(signal);
      abort();
      nowMs += HOUR_MS;
    }
    expect(run(signal).signal?.participant_count).toBe(3);
  });

  it('rejects a signal of the seconds since then', () => {
    const { contribute, abort } = start();
    contribute(createDated(PERIOD_MS));
    abort();
    nowMs += 2000;
    expect(() => contribute(createDated(2000), [0])).toThrow(matchError('policy', 'send the same signal again'));
  });

  it('still measures the period from the last published round', () => {
    const fleet = start();
    fleet.run();
    nowMs += PERIOD_MS;
    fleet.contribute(undated);
    fleet.abort();
    nowMs = START_MS + HOUR_MS;
    fleet.skew.ms = PERIOD_MS;
    expect(() => fleet.contribute(undated, [0])).toThrow(TOO_SOON);
  });

  it('lets nodes without their refund join only the next period', () => {
    const { run, contribute, abort } = start();
    contribute(undated);
    abort([]);
    expect(() => contribute(undated, [0])).toThrow(TOO_SOON);
    abort([]);
    nowMs += PERIOD_MS;
    expect(run().signal?.participant_count).toBe(3);
  });
});

describe('after a rotation', () => {
  const restore = (keys: SecureAggregationKeys) => parseCoordinatorKeys(JSON.stringify(keys.coordinator), { clock });

  it('a node waits for the rest of its period', () => {
    const old = start();
    old.run();
    const { contribute } = start({}, [old.load(0)]);
    nowMs += HOUR_MS;
    expect(() => contribute(undated, [0])).toThrow(TOO_SOON);
  });

  it('the coordinator starts the period at its last round', () => {
    const old = start();
    old.run();
    const next = start({}, [0, 1, 2].map(old.load));
    const coordinator = new SecureRewardAggregatorCoordinator(next.keys, { previousKeys: restore(old.keys) });
    expect(() => coordinator.openRound()).toThrow('one round per period');
    nowMs += PERIOD_MS;
    expect(readConfig(next.coordinator.openRound()).start_ms).toBe(START_MS);
    expect(next.run().signal?.participant_count).toBe(3);
  });
});

describe('with separate parties', () => {
  function connect() {
    const keys = createSecureAggregationKeys(1, { catalogue: ['m:t'], ...TINY_FLEET, clock });
    let saved = JSON.stringify(keys.coordinator);
    const restart = () =>
      new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(saved, { clock }), { save: (json) => (saved = json) });
    let coordinator = restart();
    const send = (message: string) => coordinator.handle(message);
    const node = new SecureRewardAggregatorNode(keys.routers[0], { send, save() {} }, { signalPeriodsDisjoint: true });
    return { node, runRound: (options = PATIENT) => (coordinator = restart()).runRound(options) };
  }

  it('a restarted coordinator remembers the period', async () => {
    const { node, runRound } = connect();
    await Promise.all([runRound(), node.participate(undated)]);
    await expect(runRound()).rejects.toEqual(matchError('policy', 'one round per period'));
    nowMs += PERIOD_MS - MINUTE_MS;
    const [{ published }] = await Promise.all([runRound(), node.participate(undated)]);
    const config = roundConfigMessage.decode(transcriptMessage.decode(published as Bytes).announcement.body);
    expect(config).toMatchObject({ start_ms: START_MS, round_time_ms: START_MS + PERIOD_MS });
  });

  it('an attempt without any node does not use up the period', async () => {
    const { node, runRound } = connect();
    await Promise.all([runRound(), node.participate(undated)]);
    for (const elapsedMs of [PERIOD_MS, PERIOD_MS + SHORTEST_MS]) {
      nowMs = START_MS + elapsedMs;
      expect(await runRound({ collectMs: 1, committeeMs: 1 })).toEqual({
        signal: null,
        reason: 'committee_unavailable',
      });
    }
    nowMs = START_MS + 2 * PERIOD_MS;
    const [{ signal }] = await Promise.all([runRound(), node.participate(undated)]);
    expect(signal?.aggregation_round).toBe(2);
  });

  it('a late participate gives up before the next round', async () => {
    const { node, runRound } = connect();
    const late = node.participate(undated);
    nowMs += PERIOD_MS / 2 + 1;
    await expect(late).rejects.toEqual(matchError('stale_round', 'missed its round'));
    const [, result] = await Promise.all([runRound(), node.participate(undated)]);
    expect(result?.signal.participant_count).toBe(1);
  });

  it('a round that is reported as failed without a proof still counts', async () => {
    const fleet = start({ minParticipants: 2 });
    const send = async (): Promise<string> => {
      const open = Buffer.from(fleet.coordinator.openRound()).toString('base64');
      return JSON.stringify({ revision: 0, open, finished: {} });
    };
    fleet.contribute(undated);
    fleet.abort([]);
    const node = new SecureRewardAggregatorNode(fleet.load(0), { send, save() {} }, { signalPeriodsDisjoint: true });
    await expect(node.participate(undated)).rejects.toEqual(TOO_SOON);
  });
});

describe('the option periodMs', () => {
  it('changes the signed period', () => {
    const { keys, run } = start({ periodMs: MINUTE_MS });
    expect(keys.fleet.view.policy.clusters[0].periods).toEqual({ min_ms: MINUTE_MS });
    run();
    nowMs += MINUTE_MS;
    expect(run().signal?.aggregation_round).toBe(2);
  });

  it.each([-1, 0.5, 7 * DAY_MS, '6h', null])('cannot be %p', (periodMs) => {
    expect(() => start({ periodMs: periodMs as number })).toThrow('periodMs must be an integer');
  });
});
