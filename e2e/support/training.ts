/** The steps of "Train a model" in docs/features/vectors.md, whose policy is for vectors. */
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from './fleet';

const python = join(homedir(), '.cache/secagg-tools/scikit-learn/bin/python');
export const canTrain = existsSync(python);
if (!canTrain) console.error('scikit-learn is not installed, so the training example is NOT tested');

const EXAMPLE = join(__dirname, '../../examples/train-digits.py');
const INIT =
  '--cluster eu --vector-length 641 --l2-bound 1 --unit example --min-participants 8 --max-participants 10 ' +
  '--budget-epsilon 8 --rounds 30';
const IDS = Array.from({ length: 10 }, (_, i) => `router-${i}`);

export const createTrainingFleet = (): Fleet => new Fleet(IDS, 'digits');

export async function startTrainingFleet(fleet: Fleet): Promise<void> {
  await fleet.initialise({ policy: INIT });
  await fleet.startCoordinator();
  await fleet.enrol(IDS, '--unit example');
  await fleet.startNodes();
}

/**
 * Runs the example at every node, with this number of rounds. The first round precedes the trainers, so its sum is
 * only noise.
 * @returns each trainer's output, and the distinct accuracies that the trainers report
 */
export async function train(fleet: Fleet, rounds: number): Promise<{ outputs: string[]; accuracies: number[] }> {
  await publishRound(fleet);
  const scripts = [join(__dirname, 'fork_trainers.py'), writeExample(fleet, rounds)];
  // If the test fails, the trainers exit when their nodes close.
  const trainers = spawn(python, [...scripts, ...IDS.map((id) => fleet.node(id).url)], {
    env: { OPENBLAS_NUM_THREADS: '1', NODE_TOKENS: IDS.map((id) => fleet.readNodeToken(id)).join() },
    stdio: ['ignore', 'ignore', 'inherit', ...IDS.map(() => 'pipe' as const)],
  });
  const outputs = IDS.map(() => '');
  for (const party of IDS.keys()) trainers.stdio[3 + party]?.on('data', (text) => (outputs[party] += text));
  const waitForAll = (text: string) =>
    eventually(
      `"${text}" from every trainer`,
      () => {
        if (trainers.exitCode) throw new Error(`a trainer has failed:\n${outputs.join('\n')}`);
        return outputs.every((output) => output.includes(text));
      },
      300_000,
    );
  for (let step = 2; step <= rounds; step++) {
    await waitForAll(`step ${step}: submitted`);
    await publishRound(fleet);
  }
  await waitForAll('accuracy');
  await eventually('the trainers to succeed', () => trainers.exitCode === 0);
  const accuracies = new Set(outputs.map((output) => Number(/accuracy: (.*)/.exec(output)?.[1])));
  return { outputs, accuracies: [...accuracies] };
}

function writeExample(fleet: Fleet, rounds: number): string {
  const text = readFileSync(EXAMPLE, 'utf8');
  const constant = /(?<=^PARTY, PARTIES, ROUNDS, BOUND = .*, 10, )30/m;
  if (!constant.test(text)) throw new Error(`${EXAMPLE} no longer sets ROUNDS to 30`);
  writeFileSync(fleet.at('train-digits.py'), text.replace(constant, String(rounds)));
  return fleet.at('train-digits.py');
}

/** The trainers wait for the result themselves, so the test does not poll the nodes for it. */
async function publishRound(fleet: Fleet): Promise<void> {
  const round = await fleet.startRound();
  expect(await round.finish(IDS.map((id) => fleet.node(id).client))).toMatchObject({ phase: 'published' });
}
