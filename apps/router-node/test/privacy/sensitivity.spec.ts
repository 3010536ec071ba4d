/**
 * Sends two nodes histories that differ in one request, through the real ingest routes. A round without noise then
 * reveals both vectors. Each pair of histories has its own two tasks, so that one round can check all pairs.
 */
import { auditTranscript } from '@secagg/protocol';
import { type RoundConfig, transcriptMessage } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import * as fc from 'fast-check';
import { request } from 'undici';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { FORMATS, MODELS, neighbours, type Request, toPosts } from '../support/histories';
import { TestNode } from '../support/test-node';

const PAIRS_PER_FORMAT = 8;
const groups = [
  ...FORMATS.map((format) => ({ name: format, formats: [format] })),
  { name: 'mixed formats', formats: FORMATS },
].map(({ name, formats }, group) => ({
  name,
  formats,
  tasks: Array.from({ length: PAIRS_PER_FORMAT }, (_, i) => [`without-${group}-${i}`, `with-${group}-${i}`]),
}));

async function drawPairs({ formats, tasks }: (typeof groups)[number], seed: number) {
  const drawn = await fc.sample(fc.noBias(neighbours(formats)), { seed, numRuns: PAIRS_PER_FORMAT });
  return drawn.map((pair, i) => ({ ...pair, tasks: tasks[i] }));
}
let pairsByGroup: Awaited<ReturnType<typeof drawPairs>>[];

/** The limit exceeds every history. The default limit would make the send slot too long for a held round. */
const MAX_REQUESTS = 20;
const fleet = new NodeFleet({
  preset: 'recommended-exact',
  pairs: { models: MODELS, tasks: groups.flatMap(({ tasks }) => tasks.flat()), maxRequests: MAX_REQUESTS },
  routers: 2,
  committee: { size: 1, threshold: 1 },
});
const coordinator = new CoordinatorDouble(fleet);
const nodes: TestNode[] = [];
let config: RoundConfig;
let sums: ArrayLike<number>;

async function report(node: TestNode, history: readonly Request[], task: string): Promise<void> {
  for (const { path, type, body } of toPosts(history, task)) {
    const headers = { 'content-type': type };
    const response = await request(`http://127.0.0.1:${node.port}${path}`, { method: 'POST', headers, body });
    await response.body.dump();
  }
}

beforeAll(async () => {
  pairsByGroup = await Promise.all(groups.map(drawPairs));
  await coordinator.listen();
  const settings = { SECAGG_EVALUATION_SCALE: '0..1' };
  for (const { id } of fleet.routers)
    nodes.push(await TestNode.start(fleet.environment(id, coordinator.port, settings)));
  coordinator.startEpoch();
  for (const { common, extra, tasks } of pairsByGroup.flat())
    await Promise.all([report(nodes[0], common, tasks[0]), report(nodes[1], [extra, ...common], tasks[1])]);
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  // With quotas, a node allows time for the places of every pair, however few requests it has.
  const key = await coordinator.publishRound(nodes, { durationMs: HELD_ROUND_MS + 30_000 });

  ({ config } = coordinator.round(key).verified);
  const transcript = transcriptMessage.decode(coordinator.local.publish(key));
  const audited = auditTranscript(fleet.view.authorityKey, transcript);
  if (!('sums' in audited)) throw new Error('the round has no sums');
  sums = audited.sums[0].values;
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

function vectorOf(task: string): number[] {
  const { keys, fields } = config.layout;
  return MODELS.flatMap((model) => fields.map((_, f) => sums[keys.indexOf(`${model}:${task}`) * fields.length + f]));
}

/** Sums a field that counts requests over the models of a task. */
function countOf(task: string, name: string): number {
  const { fields } = config.layout;
  const index = fields.findIndex((field) => field.name === name);
  const vector = vectorOf(task);
  return MODELS.reduce((total, _, m) => total + vector[m * fields.length + index], 0) / fields[index].scale;
}

describe.each(groups)('with $name', (group) => {
  it('moves the vector by at most the sensitivity per request', () => {
    const distances = group.tasks.map((tasks) => {
      const [without, withExtra] = tasks.map(vectorOf);
      return Math.hypot(...withExtra.map((value, i) => value - without[i])) / config.privacy.clip_norm;
    });
    expect(distances.filter((distance) => !(distance <= 1))).toEqual([]);
    expect(Math.max(...distances)).toBeGreaterThan(0);
  });

  it('counts each ordinary request and its score once', () => {
    for (const { common, tasks } of pairsByGroup[groups.indexOf(group)])
      expect([countOf(tasks[0], 'samples'), countOf(tasks[0], 'quality_samples')]).toEqual([
        common.length,
        common.filter(({ score }) => score !== undefined).length,
      ]);
  });
});
