/**
 * Follows "Train a model" in docs/reference/vectors.md with ten real nodes. The tests share one fleet and run in order.
 */
import { existsSync, readFileSync } from 'node:fs';
import { spawn } from 'node:child_process';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type RouterNodeClient } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';
import { secagg } from '../../apps/cli/test/support/secagg';

jest.setTimeout(1_200_000);

const workspace = join(__dirname, '../..');
const python = join(homedir(), '.cache/secagg-tools/scikit-learn/bin/python');
if (!existsSync(python)) console.error('scikit-learn is not installed, so the training example is NOT tested');

const ROUNDS = 30;
const INIT =
  '--cluster eu --vector-length 641 --l2-bound 1 --unit example --min-participants 8 --max-participants 10 ' +
  '--budget-epsilon 8 --rounds 30';
const ids = Array.from({ length: 10 }, (_, i) => `router-${i}`);

(existsSync(python) ? describe : describe.skip)('with ten nodes and a total epsilon of 8', () => {
  let fleet: Fleet;
  let node: RouterNodeClient;

  beforeAll(async () => {
    fleet = new Fleet(ids, 'digits');
    await fleet.initialise({ policy: INIT });
    await fleet.startCoordinator();
    await fleet.enrol(ids, '--unit example');
    await fleet.startNodes();
    node = fleet.node(ids[0]).client;
  });
  afterAll(() => fleet.close());

  /** The trainers wait for the result themselves, so the test does not poll the nodes for it. */
  async function publishRound(): Promise<void> {
    const round = await fleet.startRound();
    expect(await round.finish(ids.map((id) => fleet.node(id).client))).toMatchObject({ phase: 'published' });
  }

  it('requires the consent of an operator who joins', async () => {
    expect(await secagg(...(await fleet.invite('undecided')))).toMatchObject({
      status: 1,
      err: expect.stringContaining('pass --unit example to accept this'),
    });
  });

  it("makes the lifetime budget the node's own limit", () => {
    expect(JSON.parse(readFileSync(fleet.at(ids[0], 'router-node.json'), 'utf8'))).toMatchObject({
      budgetWindowDays: 0,
    });
  });

  it.each([undefined, 2])('rejects a vector with the example bound %s', async (exampleBound) => {
    await expect(node.submitVector(new Float32Array(641), { exampleBound })).rejects.toThrow('at most 1');
  });

  it('trains the same accurate classifier at every party', async () => {
    // This round precedes the trainers, so its sum is only noise.
    await publishRound();
    const scripts = ['e2e/support/fork_trainers.py', 'examples/train-digits.py'].map((path) => join(workspace, path));
    // If the test fails, the trainers exit when their nodes close.
    const trainers = spawn(python, [...scripts, ...ids.map((id) => fleet.node(id).url)], {
      env: { OPENBLAS_NUM_THREADS: '1' },
      stdio: ['ignore', 'ignore', 'inherit', ...ids.map(() => 'pipe' as const)],
    });
    const outputs = ids.map(() => '');
    for (const party of ids.keys()) trainers.stdio[3 + party]?.on('data', (text) => (outputs[party] += text));
    const waitForAll = (text: string) =>
      eventually(
        `"${text}" from every trainer`,
        () => {
          if (trainers.exitCode) throw new Error(`a trainer has failed:\n${outputs.join('\n')}`);
          return outputs.every((output) => output.includes(text));
        },
        300_000,
      );
    for (let step = 2; step <= ROUNDS; step++) {
      await waitForAll(`step ${step}: submitted`);
      await publishRound();
    }
    await waitForAll('accuracy');
    await eventually('the trainers to succeed', () => trainers.exitCode === 0);
    const accuracies = new Set(outputs.map((output) => Number(/accuracy: (.*)/.exec(output)?.[1])));
    console.log('accuracy on the test set:', ...accuracies);
    for (const output of outputs) expect(output).toMatch(/step 1: round \d+ does not include .*\nstep 1: skipped/);
    expect(accuracies.size).toBe(1);
    // The noise is fresh in each run. The accuracy has a mean of 0.949 and a standard deviation of 0.007.
    expect([...accuracies][0]).toBeGreaterThan(0.905);
    expect((await node.status()).privacy?.spent_epsilon).toBeLessThanOrEqual(8);
  });

  it('reports an exhausted budget to a waiting call and in the status', async () => {
    const { round: after } = (await node.vectorResult()) ?? {};
    // The 30 rounds have already cost more than the budget of this policy.
    await fleet.operate('fleet policy --cluster eu --budget-epsilon 2');
    await fleet.operate('fleet publish');
    const expected = { code: 'budget_exhausted', message: expect.stringMatching(/another round and never refills/) };
    await expect(node.aggregateVector(new Float32Array(641), { after, exampleBound: 1 })).rejects.toMatchObject(
      expected,
    );
    // The node learns of the cluster's budget with its next poll, within 30 seconds.
    const wait = async () => {
      while (!(await node.vectorResult({ after, waitMs: 25_000 })));
    };
    await expect(wait()).rejects.toMatchObject({ ...expected, message: expect.stringContaining('of the cluster') });
    expect((await node.status()).warnings).toContainEqual(expect.objectContaining({ code: 'budget_exhausted' }));
  });
});
