/** Runs the commands that a status advises, each in the directory of the party that it addresses. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { type Finding } from '../../apps/cli/src/doctor/finding';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Fleet } from '../support/fleet';

export interface AdviceCase {
  readonly reason: string;
  /** The node whose status has the condition. Omit it for a condition of the coordinator. */
  readonly node?: string;
  /** Returns the arguments of `secagg doctor`, if the condition is one of its own findings. */
  readonly doctor?: (fleet: Fleet) => readonly string[];
  /** True if `secagg status` adds the condition in the fleet directory. */
  readonly isLocal?: true;
  /** The commands to run, in this order. Each is named by its words before the first option or value. */
  readonly commands: readonly string[];
  /** Brings the fleet into the condition, unless an earlier step has done so. */
  readonly cause?: (fleet: Fleet) => Promise<unknown> | void;
  /** Returns the values that the reader fills in for placeholders such as `NAMES`. */
  readonly fillIn?: (fleet: Fleet) => Readonly<Record<string, string>>;
  /** Returns options that only the test needs, such as a free port. */
  readonly addOptions?: (fleet: Fleet) => readonly string[];
  /** The node in whose directory an owner's command runs, if the condition is the coordinator's. */
  readonly owner?: string;
  /** True if the last command runs until it is stopped. It then runs as a process, until the condition has cleared. */
  readonly keepsRunning?: true;
  /** True if the commands load other built programs, which only the built CLI can find. */
  readonly needsBuild?: true;
  /** Performs the steps of the remedy that are not commands, such as a restart. */
  readonly finish?: (fleet: Fleet) => Promise<unknown> | void;
  /** False if the commands only show information, so that the condition remains. */
  readonly isFix: boolean;
}

/** Cases that run in order, in one fleet. */
export interface Scenario {
  readonly name: string;
  readonly createFleet: () => Fleet;
  readonly start: (fleet: Fleet) => Promise<unknown>;
  readonly cases: readonly AdviceCase[];
}

const CLI = findShippedProgram('cli');
/** Only guards against hangs. */
const WAIT_LIMIT_MS = 120_000;

export async function listDue(fleet: Fleet, node?: string): Promise<readonly Due[]> {
  if (node !== undefined) return (await fleet.status(node)).due ?? [];
  return (await withCoordinator(fleet.url, { directory: fleet.directory }, (client) => client.overview())).due;
}

type Advice = Pick<Due, 'reason' | 'remedies'>;

/** Returns the service's problems, or the doctor's own findings in the directory of the node or the fleet. */
async function listAdvice(fleet: Fleet, { node, doctor, isLocal }: AdviceCase): Promise<readonly Advice[]> {
  if (isLocal) return (JSON.parse((await fleet.run('status --json')).out) as { due: Due[] }).due;
  if (!doctor) return listDue(fleet, node);
  process.chdir(node === undefined ? fleet.root : fleet.at(node));
  const { findings } = JSON.parse((await secagg('doctor', '--json', ...doctor(fleet))).out) as { findings: Finding[] };
  return findings.flatMap(({ check, severity, remedies }) =>
    severity || !remedies ? [] : { reason: check, remedies },
  );
}

export async function followAdvice(fleet: Fleet, advice: AdviceCase): Promise<void> {
  const { reason, commands } = advice;
  await advice.cause?.(fleet);
  let remedies: Remedy[] = [];
  await waitForStatus(fleet, advice, `${reason} to advise ${commands.join(', ')}`, (due) => {
    const advised = due.flatMap((problem) => (problem.reason === reason ? (problem.remedies ?? []) : []));
    remedies = commands.flatMap((name) => advised.find((remedy) => isCommand(remedy, name)) ?? []);
    return remedies.length === commands.length;
  });
  const invocations = remedies.map((remedy) => toInvocation(fleet, advice, remedy));
  const lasting = advice.keepsRunning && invocations.pop();
  for (const invocation of invocations) await (advice.needsBuild ? runBuilt : run)(invocation);
  const stop = lasting && start(fleet, lasting);
  try {
    await advice.finish?.(fleet);
    if (advice.isFix)
      await waitForStatus(fleet, advice, `${reason} to clear`, (due) => due.every((other) => other.reason !== reason));
  } finally {
    await stop?.();
  }
}

type Remedy = NonNullable<Due['remedies']>[number];

interface Invocation {
  readonly cwd: string;
  readonly args: readonly string[];
}

const isCommand = ({ command = [] }: Remedy, name: string): boolean =>
  name.split(' ').every((word, index) => command[index] === word);

/** Only the operator and the authority work next to the fleet directory. */
function toInvocation(fleet: Fleet, advice: AdviceCase, { actor, command = [] }: Remedy): Invocation {
  const values = advice.fillIn?.(fleet) ?? {};
  const args = [...command.map((argument) => values[argument] ?? argument), ...(advice.addOptions?.(fleet) ?? [])];
  if (actor === 'operator' || actor === 'authority') return { cwd: fleet.root, args };
  const owner = advice.owner ?? advice.node;
  if (owner === undefined) throw new Error(`the case for ${advice.reason} does not name the owner`);
  return { cwd: fleet.at(owner), args };
}

async function run({ cwd, args }: Invocation): Promise<void> {
  process.chdir(cwd);
  const { status, out, err } = await secagg(...args);
  // `status` exits with 2 if it has found a problem.
  const hasSucceeded = status === 0 || (status === 2 && args[0] === 'status' && err === '');
  if (!hasSucceeded) throw new Error(`secagg ${args.join(' ')} exited with ${status}: ${out}${err}`);
}

async function runBuilt({ cwd, args }: Invocation): Promise<void> {
  await promisify(execFile)(process.execPath, [CLI, ...args], { cwd });
}

/** Returns a function that stops the process, and fails if the process has already exited. */
function start(fleet: Fleet, { cwd, args }: Invocation): () => Promise<void> {
  const env = { ...process.env, ...fleet.clock.environment };
  const child = spawn(process.execPath, [CLI, ...args], { cwd, env, stdio: ['ignore', 'ignore', 'pipe'] });
  const closed = once(child, 'close');
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  return async () => {
    const { exitCode } = child;
    child.kill();
    await closed;
    if (exitCode !== null) throw new Error(`secagg ${args.join(' ')} exited with ${exitCode}: ${errors}`);
  };
}

async function waitForStatus(
  fleet: Fleet,
  advice: AdviceCase,
  what: string,
  isReached: (due: readonly Advice[]) => boolean,
): Promise<void> {
  let due: readonly Advice[] = [];
  const check = async (): Promise<boolean> => {
    due = await listAdvice(fleet, advice);
    return isReached(due);
  };
  await eventually(what, check, WAIT_LIMIT_MS).catch((cause: unknown) => {
    throw new Error(`expected ${what}, but the status has ${JSON.stringify(due, null, 2)}`, { cause });
  });
}
