/** The two classes, `SecureRewardAggregatorNode` and `SecureRewardAggregatorCoordinator`, which run in this process. */
import {
  createSecureAggregationKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '@secagg/protocol';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { median } from '@secagg/testbed/measure';
import { checkSum, createSignal } from '../original-classes';
import { oncePerFleet } from './cases';
import { createName } from './inputs';
import { type Case, type Fixture, type Growth, list, type Scenario } from './scenario';

type Step = 'create' | 'encrypt' | 'collect' | 'aggregate' | 'receive';
const COMMITTEE = { size: 4, threshold: 2 } as const;
/** The first round warms up the JIT compiler. */
const ROUNDS = 2;
/** This is within the limit per pair for every catalogue. */
const REQUESTS = 2000;
/** The largest relative error of the noise. A missing contribution changes the sum of ten routers by twice as much. */
const TOLERANCE = 0.05;
const RECEIVERS = 5;

/** Returns the CPU time of each call, by step. */
function runRounds({ draw }: Fixture, routers: number, pairs: number): Record<Step, number[]> {
  const costs: Record<Step, number[]> = { create: [], encrypt: [], collect: [], aggregate: [], receive: [] };
  const time = <T>(step: Step, action: () => T): T => {
    const before = process.cpuUsage();
    const result = action();
    const { user, system } = process.cpuUsage(before);
    costs[step].push((user + system) / 1000);
    return result;
  };
  const catalogue = list(pairs, () => `${createName(draw)}:${GENERAL_TASK}`);
  const { coordinator, nodes } = time('create', () => {
    const keys = createSecureAggregationKeys(routers, { catalogue, owners: 'one', periodMs: 0, committee: COMMITTEE });
    const source = new SecureRewardAggregatorCoordinator(keys);
    return { coordinator: source, nodes: keys.routers.map((router) => new SecureRewardAggregatorNode(router, source)) };
  });
  const startMs = Date.now();
  for (let round = 0; round < ROUNDS; round++) {
    coordinator.openRound();
    const signal = createSignal(catalogue, startMs + round, REQUESTS);
    const contributions = nodes.map((node) => time('encrypt', () => node.encryptRewardSignal(signal)));
    for (const contribution of contributions) time('collect', () => coordinator.collectContribution(contribution));
    const outcome = time('aggregate', () => coordinator.performSecureAggregation({ minParticipants: routers }));
    checkSum(catalogue, outcome, routers * REQUESTS, TOLERANCE);
    const receivers = nodes.slice(0, RECEIVERS);
    const results = receivers.map((node) => time('receive', () => node.receiveResult(outcome.published ?? '')));
    for (const result of results) checkSum(catalogue, result, routers * REQUESTS, TOLERANCE);
  }
  return costs;
}

function listCases(run: (fixture: Fixture) => Record<Step, number[]>, growths: Record<Step, Growth>): Case[] {
  const runOnce = oncePerFleet(async (fixture) => run(fixture));
  return Object.entries(growths).map(([name, growth]) => ({
    name,
    growth,
    covers: [],
    runsOnce: true,
    measure: async (fixture) => {
      const times = (await runOnce(fixture))[name as Step];
      return median(times.slice(Math.floor(times.length / ROUNDS)));
    },
  }));
}

const LINEAR = {
  create: 'linear',
  encrypt: 'linear',
  collect: 'linear',
  aggregate: 'linear',
  receive: 'linear',
} as const;

export const classScenarios: Scenario[] = [
  {
    name: 'class_routers',
    unit: 'routers of the classes',
    usualSize: 30,
    cases: listCases((f) => runRounds(f, f.size, 4), { ...LINEAR, encrypt: 'constant', collect: 'constant' }),
  },
  {
    name: 'class_pairs',
    unit: 'pairs of the classes',
    usualSize: 20,
    cases: listCases((f) => runRounds(f, 10, f.size), LINEAR),
  },
];
