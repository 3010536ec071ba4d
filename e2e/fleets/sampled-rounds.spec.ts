/** Switches a running fleet to sampled rounds and back. The tests share one fleet and depend on each other. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { type PublishedSignal, type RouterNodeClient } from '@secagg/client';
import { auditTranscript, decodeAuthorityKey } from '@secagg/protocol';
import { type OpenedRound, publishedResult, splitTranscript } from '@secagg/protocol/internal';
import { extractRelease } from '@secagg/testbed/last-release';
import { selectVersions } from '@secagg/testbed/versions';
import { eventually } from '@secagg/test-support/wait';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const INIT =
  '--cluster eu --models m --min-participants 3 --candidates a --committee 1 --threshold 1 --assumed-colluders 0';
const CURRENT = ['a', 'b', 'c'];
/** This node joins with the default options, so its owner has accepted only ordinary rounds. */
const CAUTIOUS = 'd';
/** The releases that do not support sampled rounds. */
const RELEASES = selectVersions(['c4b41d3e', '61420082', 'f2396c9b'] as const);
const ALL = [...CURRENT, CAUTIOUS, ...RELEASES];

const fleet = new Fleet(ALL, 'sampled');
const released = new Map<string, ReturnType<typeof extractRelease>>(RELEASES.map((id) => [id, extractRelease(id)]));
const nodes: Record<string, RouterNodeClient> = {};
const urls: Record<string, string> = {};
let cluster: string;
let url: string;

const runScript = async (...args: string[]): Promise<string> => (await promisify(execFile)('node', args)).stdout;

const readResult = async (round: number) => (await json('round', 'result', '--round', `${round}`)) as PublishedSignal;

async function switchSampling(state: 'on' | 'off'): Promise<Record<string, unknown>> {
  const answer = await json('fleet', 'sampling', state, '--json');
  for (const [id, node] of Object.entries(nodes))
    await eventually(`${id} has the policy`, async () => (await node.status()).documents?.policy === answer.version);
  return answer;
}

async function getHoursToNextRound(): Promise<number> {
  const { next } = await json('round', 'status');
  return Math.round((Date.parse((next as { at: string }).at) - Date.now()) / 3_600_000);
}

beforeAll(async () => {
  const made = await fleet.initialise({ policy: INIT, isScheduled: true, isEarlier: true });
  ({ cluster, url } = fleet);
  const config = String(made.coordinator);
  const text = readFileSync(config, 'utf8').replace('"latencySamples":true', '"latencySamples":false');
  writeFileSync(config, text.replace('"everyMs"', '"maxSkippedIntervals":0,"everyMs"'));
  await fleet.startCoordinator();
  for (const id of ALL) {
    const joinArgs = await fleet.invite(id);
    // Node c is upgraded after it has joined.
    const release = released.get(id === 'c' ? RELEASES[0] : id);
    if (!release && id !== CAUTIOUS) joinArgs.push('--max-drawn-epsilon', '4');
    await (release ? runScript(release('cli'), ...joinArgs) : json(...joinArgs));
  }
  await json('routers', 'approve', '--all');
  await Promise.all(ALL.map((id) => fleet.startNode(id, {}, released.get(id))));
  for (const id of ALL) ({ url: urls[id], client: nodes[id] } = fleet.node(id));
});

afterAll(() => fleet.close());

describe('after `fleet sampling on`', () => {
  let result: PublishedSignal;
  let spentBefore: (number | undefined)[];
  const getSpent = () => Promise.all(RELEASES.map(async (id) => (await nodes[id].status()).privacy?.spent_rho));

  it('publishes a sampled round with both epsilons', async () => {
    const first = await fleet.finishRound(await fleet.waitForRound());
    expect((await readResult(first)).privacy).not.toHaveProperty('sampling');
    spentBefore = await getSpent();
    expect((await switchSampling('on')).sampling).toMatch(/epsilon 1\.00, or 4\.32 for a request that is known/);
    const sampled = await fleet.startRound('--min-participants 3 --max-participants 3');
    await eventually('the rejection', async () => (await nodes[CAUTIOUS].status()).last_refusal !== null);
    result = await readResult(await fleet.finishRound(sampled, CURRENT));
    expect(result.participants).toEqual(CURRENT);
    expect(result.privacy).toMatchObject({
      epsilon: expect.closeTo(0.5, 4),
      sampling: { rate: 0.025, drawn_epsilon: expect.closeTo(3.94, 2) },
    });
  });

  it('omits a node whose owner has not accepted the higher epsilon', async () => {
    const { last_refusal: rejection, privacy } = await nodes[CAUTIOUS].status();
    expect(rejection?.problem).toMatch(/epsilon 3\.94 .* maxDrawnEpsilon is 1$/);
    expect(privacy).not.toHaveProperty('sampling');
  });

  it('warns only on a node that has recorded no limit', async () => {
    const findWarning = async (id: string) =>
      (await nodes[id].status()).warnings?.find(({ code }) => code === 'drawn_epsilon_not_accepted');
    expect((await findWarning('c'))?.detail).toMatch(/up to 4\.3\d/);
    expect(await findWarning('a')).toBeUndefined();
  });

  it('prints and records the higher epsilon for a new member', async () => {
    const joinArgs = await fleet.invite('e');
    const run = (...args: string[]) => json(...joinArgs, ...args);
    const { privacy, config } = await run();
    expect(String(privacy)).toMatch(/epsilon 1 per round and a budget of epsilon 8,.*up to 4\.3\d against/);
    expect(readFileSync(String(config), 'utf8')).toMatch(/"maxDrawnEpsilon": 4\.3\d/);
    await run('--max-drawn-epsilon', '2');
    expect(String((await run()).privacy)).toContain('accepts up to 2,');
  });

  it('exports the higher epsilon and the used share as metrics', async () => {
    for (const service of [url, urls.a]) {
      const metrics = await (await fleet.fetch(`${service}/metrics`)).text();
      expect(metrics).toMatch(/^secure_agg_privacy_drawn_request_epsilon\S+ 3\.93/m);
      expect(metrics).toMatch(/^secure_agg_privacy_budget_used_ratio\S+ 0\.0\d+/m);
    }
  });

  it('schedules the next round a day later', async () => {
    expect(await getHoursToNextRound()).toBe(24);
  });

  it('leaves released nodes running, with their budgets untouched', async () => {
    expect(await getSpent()).toEqual(spentBefore);
    for (const id of RELEASES) expect((await fetch(`${urls[id]}/healthz`)).status).toBe(200);
  });

  it('states both epsilons in the budgets of node and coordinator', async () => {
    const stated = { protected: expect.stringContaining('at most 3.94'), sampling: { rate: 0.025 } };
    const { privacy } = await nodes.a.status();
    expect(privacy).toMatchObject({ ...stated, request_epsilon: expect.closeTo(0.5, 4) });
    // A small total is converted at order 12.
    expect(privacy?.spent_epsilon).toBeGreaterThan(1.02);
    expect(await json('budget', 'show', ...fleet.selectNode('a'), '--json')).toMatchObject({
      ...stated,
      summary: expect.arrayContaining([expect.stringContaining('at most 3.94')]),
      epsilon: { spent: privacy?.spent_epsilon, request: privacy?.request_epsilon },
    });
    expect(await fleet.client.budget(cluster)).toMatchObject({ ...stated, warnings: [] });
    const getLatest = async () => (await nodes.a.priors())?.pack.rounds.at(0);
    await eventually(
      'the priors use the round',
      async () => (await getLatest())?.round === result.signal.aggregation_round,
    );
    expect((await getLatest())?.drawn_epsilon).toBe(result.privacy.sampling?.drawn_epsilon);
  });

  it('passes both audits', async () => {
    const transcript = fleet.at('transcript');
    const { status, out } = await secagg(
      'audit',
      url,
      '--cluster',
      'eu',
      '--authority',
      fleet.directory.at('authority.pub'),
    );
    expect({ status, out }).toEqual({ status: 0, out: expect.stringMatching(/epsilon 3\.93\d for a request that/) });
    const published = await fleet.client.transcript(cluster, result.signal.aggregation_round);
    const authority = decodeAuthorityKey(readFileSync(fleet.directory.at('authority.pub')));
    const signed = publishedResult(auditTranscript(authority, published) as OpenedRound);
    for (const [name, content] of splitTranscript(authority, published, signed)) {
      mkdirSync(dirname(join(transcript, name)), { recursive: true });
      writeFileSync(join(transcript, name), content);
    }
    const second = resolve(__dirname, '../../tools/testing/second-auditor/audit.mjs');
    expect(await runScript(second, transcript)).toContain('3 routers');
  });

  it('serves a status that released clients can read', async () => {
    for (const release of released.values())
      expect(await runScript(release('cli'), 'budget', 'show', ...fleet.selectNode('a'))).toContain('at most 3.94');
  });
});

describe('after `fleet sampling off`', () => {
  it('publishes an ordinary round that includes the released nodes', async () => {
    await switchSampling('off');
    expect((await readResult(await fleet.runRound())).privacy).not.toHaveProperty('sampling');
  });
});

describe('fleet init --sampled', () => {
  it.each([
    ['--unit router', 'require the privacy unit request'],
    ['--unsafe-no-noise', 'require noise'],
    ['--budget-epsilon 2', 'needs epsilon 2.1'],
  ])('rejects %s', async (options, problem) => {
    const common = ['x', '--cluster', 'eu', '--sampled', '--dry-run'];
    expect((await secagg('fleet', 'init', ...common, ...options.split(' '))).err).toContain(problem);
  });
});
