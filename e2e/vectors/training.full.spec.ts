/**
 * Follows "Train a model" in docs/features/vectors.md with ten real nodes, for the first rounds. The tests share one
 * fleet and run in order.
 */
import { readFileSync } from 'node:fs';
import { type RouterNodeClient } from '@secagg/client';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Fleet } from '../support/fleet';
import { canTrain, createTrainingFleet, startTrainingFleet, train } from '../support/training';

const ROUNDS = 5;

(canTrain ? describe : describe.skip)('with ten nodes and a total epsilon of 8', () => {
  let fleet: Fleet;
  let node: RouterNodeClient;

  beforeAll(async () => {
    fleet = createTrainingFleet();
    await startTrainingFleet(fleet);
    node = fleet.node(fleet.ids[0]).client;
  });
  afterAll(() => fleet.close());

  it('requires the consent of an operator who joins', async () => {
    expect(await secagg(...(await fleet.invite('undecided')))).toMatchObject({
      status: 1,
      err: expect.stringContaining('pass --unit example to accept this'),
    });
  });

  it("makes the lifetime budget the node's own limit", () => {
    expect(JSON.parse(readFileSync(fleet.at(fleet.ids[0], 'router-node.json'), 'utf8'))).toMatchObject({
      budgetWindowDays: 0,
    });
  });

  it.each([undefined, 2])('rejects a vector with the example bound %s', async (exampleBound) => {
    await expect(node.submitVector(new Float32Array(641), { exampleBound })).rejects.toThrow('at most 1');
  });

  it('trains the same classifier at every party', async () => {
    const { outputs, accuracies } = await train(fleet, ROUNDS);
    for (const output of outputs) expect(output).toMatch(/step 1: round \d+ does not include .*\nstep 1: skipped/);
    expect(accuracies).toHaveLength(1);
    // The noise is fresh in each run. The accuracy has a mean of 0.87 and a standard deviation of 0.02, with a long
    // lower tail. An untrained model reaches 0.1.
    expect(accuracies[0]).toBeGreaterThan(0.6);
  });

  it('leaves enough budget for the rest of the 30 rounds', async () => {
    const { privacy } = await node.status();
    expect(privacy?.spent_rho).toBeGreaterThan(0);
    expect(rhoToEpsilon((Number(privacy?.spent_rho) / ROUNDS) * 30, 1e-6)).toBeLessThanOrEqual(8);
  });

  it('reports an exhausted budget to a waiting call and in the status', async () => {
    const { round: after } = (await node.vectorResult()) ?? {};
    // The rounds have already cost more than the budget of this policy.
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
