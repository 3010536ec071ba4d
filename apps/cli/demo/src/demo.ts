/** Runs the demo: creates a fleet, starts its processes, runs the rounds and reports the result. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describeAccount } from '@secagg/call-logs';
import { getErrorMessage } from '@secagg/host/faults';
import { getInstalledCommand } from '@secagg/host/installed-command';
import { shellQuote } from '@secagg/host/shell-quote';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type Scripts } from '@secagg/sandbox/process-fleet';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { createProgressPrinter, writeJson } from '@secagg/sandbox/report';
import { type RewardObservation } from '@secagg/schema';
import { loadLog } from '@secagg/sandbox/observation-file';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { DemoFleet } from './demo-fleet';
import { generateTraffic } from './input/generate-traffic';
import { type DemoOptions } from './options';
import { contributeAsOutsider } from './outsider';
import { makePlan } from './plan';
import { describePrivacy, privacyStatement } from './report/privacy';
import { showRecommendation } from './report/recommendation';
import { showRegression } from './report/regression';
import { describeSignal } from './report/signal';
import { accuracy, isFinished, table } from './report/table';
import { wrap } from './report/wrap';
import { chooseDropouts, type Demo, postObservations, type RoundReport, runRound, waitUntilSettled } from './run-round';
import { Backlog, ServedSignal, splitRows } from './truth';

const GENERATED_ROWS = 40_000;

export interface ToolContext {
  readonly scripts: Scripts;
  readonly print: (text: string) => void;
}

type Timings = Record<string, number>;

/** Reads the input file, or generates traffic if there is none. */
export async function loadRows(
  { input, columns, routers }: DemoOptions,
  { scripts, print }: ToolContext,
): Promise<RewardObservation[]> {
  if (input === undefined) return generateTraffic(GENERATED_ROWS, routers);
  const { observations, account } = await loadLog(input, { columns, routerNode: scripts.routerNode });
  const lines = describeAccount(account);
  if (lines.length > 1) print(`${input}: ${lines.join('\n')}`);
  return observations;
}

/** Returns the exit status, which is 0 only if everything was verified. */
export async function runDemo(options: DemoOptions, { scripts, print }: ToolContext): Promise<number> {
  const startedAt = Date.now();
  if (options.transcript !== undefined) checkTranscriptDirectory(options.transcript);
  const rows = await loadRows(options, { scripts, print });
  const isFullTour = options.input === undefined;
  const fleet = new DemoFleet(options, makePlan(rows, options), scripts);
  const logProgress = createProgressPrinter(print, startedAt);
  let status: number;
  try {
    const demo = { fleet, backlog: new Backlog(fleet.plan.layout.input), served: new ServedSignal(), logProgress };
    if (isFullTour) print('1. An audited round (generated traffic; real processes, encryption and noise)');
    introduce(demo, rows);
    const timings: Timings = {};
    const reports = await runRounds(demo, rows, timings);
    timings.total_ms = Date.now() - startedAt;
    const kept = options.keep ? await listRunningProcesses(fleet) : undefined;
    status = conclude(fleet, reports, timings, print, kept);
    if (isFullTour) {
      const workload = generateWorkload(uniform(1));
      for (const line of ['', ...showRecommendation(workload), '', ...showRegression(workload)].flatMap(wrap))
        print(line);
    }
    if (kept) {
      const { round } = reports[reports.length - 1];
      for (const line of ['', ...describeKept(kept, fleet, round)]) print(line);
      await fleet.detach();
      return status;
    }
  } catch (error) {
    print(`FAILED: ${getErrorMessage(error)}`);
    status = 1;
  }
  await fleet.stop();
  if (status === 0) fleet.removeFiles();
  else print(`logs are kept in ${fleet.folder}`);
  if (status === 0 && process.stdout.isTTY)
    print(`\nNext, start a fleet of your own:\n  ${SECAGG} fleet up trial --local --models small,large,reasoning`);
  return status;
}

function introduce({ fleet: { options, plan }, logProgress }: Demo, rows: readonly RewardObservation[]): void {
  const { routers, minParticipants, input = 'generated traffic' } = options;
  const { proofs, minimum } = plan.layout.pairs;
  logProgress(
    `${rows.length} observations (${input}) of ${plan.keys.length} model–task pairs across ${routers} ` +
      `routers; a round needs at least ${minParticipants}${proofs ? ' valid proofs' : ''}`,
  );
  if (!proofs) logProgress('proofs do not support this suite or this number of pairs, so the routers send none');
  if (!minimum)
    logProgress('these options allow no minimum of routers per pair, so even the model of one router is decrypted');
  if (plan.rowsPastBounds > 0)
    logProgress(
      `${plan.rowsPastBounds} rows exceed the declared bounds (${plan.bounds.latency} s, ` +
        `${plan.bounds.cost} USD per token) and are clipped`,
    );
}

/**
 * Starts all processes and waits for the first committee.
 * @param crashing routers that should crash between their vote and their answer
 */
export async function startFleet(
  { fleet, logProgress }: Demo,
  crashing: readonly string[],
  timings: Timings,
): Promise<void> {
  const { options, routers, members } = fleet;
  await fleet.start(crashing);
  timings.processes_started_ms = fleet.startedInMs;
  logProgress(`started a coordinator at ${await fleet.coordinator.url} and ${routers.length} router-nodes`);
  const began = Date.now();
  await fleet.waitForEpoch();
  timings.epoch_set_up_ms = Date.now() - began;
  logProgress(`committee formed: ${members.join(', ')} (threshold ${options.threshold})`);
}

async function runRounds(demo: Demo, rows: readonly RewardObservation[], timings: Timings): Promise<RoundReport[]> {
  const { fleet, logProgress } = demo;
  const { options, routers, members } = fleet;
  const dropouts = chooseDropouts(routers, members, options);
  await startFleet(demo, dropouts.beforeAnswer, timings);
  const reports: RoundReport[] = [];
  for (const [index, share] of splitRows(rows, routers, options.rounds).entries()) {
    const dead = routers.filter((id) => !fleet.isRunning(id));
    if (dead.length > 0) {
      await fleet.startRouters(dead, dropouts.beforeAnswer);
      logProgress(`restarted ${dead.join(', ')}`);
    }
    const posting = Date.now();
    await postObservations(demo, share, index + 1);
    await waitUntilSettled(demo);
    if (index === 0) timings.observations_posted_ms = Date.now() - posting;
    const report = await runRound(demo, dropouts, index === 0 ? (open) => contributeAsOutsider(demo, open) : undefined);
    logProgress(`round ${report.round} ${report.outcome}${report.reason === undefined ? '' : `: ${report.reason}`}`);
    for (const each of report.problems.slice(0, 20)) logProgress(`PROBLEM: ${each}`);
    reports.push(report);
  }
  return reports;
}

function conclude(
  fleet: DemoFleet,
  reports: readonly RoundReport[],
  timings: Timings,
  print: (text: string) => void,
  kept: RunningFleet | undefined,
): number {
  const { options, plan } = fleet;
  const last = reports[reports.length - 1];
  print('');
  if (isFinished(last)) {
    for (const line of [...table(last), '', ...describeSignal(last.screened.signal)]) print(line);
    for (const line of accuracy(last, plan, !options.unsafeNoNoise)) print(line);
  }
  const absent = last.dropped.length > 0 ? `; absent: ${last.dropped.join(', ')}` : '';
  print(`participants: ${last.participants.join(', ') || 'none'}${absent}`);
  for (const line of describePrivacy(fleet, last).flatMap(wrap)) print(line);
  const failed = reports.filter(
    ({ problems, outcome, expected }) => problems.length > 0 || !(outcome === 'published' || expected),
  );
  const verified = failed.length === 0;
  const audited = reports.length === 1 ? 'the round' : `all ${reports.length} rounds`;
  if (verified) print(`audit: VERIFIED, ${audited} from published transcripts and the authority's key alone`);
  else print(`audit: FAILED in round ${failed.map(({ round }) => round).join(', ')}`);
  if (last.expected)
    print(
      `  the round was aborted as expected: fewer than ${options.minParticipants} routers remained, so ` +
        'nothing was decrypted',
    );
  const { announced_to_closed_ms, closed_to_result_ms } = last.timings;
  print(
    `timings: startup ${timings.processes_started_ms} ms, committee ${timings.epoch_set_up_ms} ms, ` +
      `announcement to close ${announced_to_closed_ms} ms, close to result ${closed_to_result_ms} ms, ` +
      `total ${timings.total_ms} ms`,
  );
  writeJson(options.out, buildJsonResult(fleet, reports, timings, kept));
  if (options.transcript !== undefined && last.transcriptFiles.size > 0) {
    writeTranscript(options.transcript, last.transcriptFiles);
    print(`transcript: ${SECAGG} audit ${shellQuote(options.transcript)}`);
  }
  return verified ? 0 : 1;
}

/** A file whose presence identifies a directory as a transcript that can be replaced. */
const MARK = 'authority.pub';

/**
 * Throws unless the directory is missing, empty or contains an earlier transcript, so that other files are never
 * deleted.
 */
function checkTranscriptDirectory(folder: string): void {
  if (existsSync(folder) && readdirSync(folder).length > 0 && !existsSync(join(folder, MARK)))
    throw new Error(`${folder} is not empty and does not contain a transcript; choose another directory`);
}

function writeTranscript(folder: string, files: ReadonlyMap<string, Uint8Array>): void {
  checkTranscriptDirectory(folder);
  rmSync(folder, { recursive: true, force: true });
  for (const [path, bytes] of files) {
    const target = join(folder, ...path.split('/'));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, bytes);
  }
}

/** Builds the JSON result for `--out`. */
function buildJsonResult(fleet: DemoFleet, reports: readonly RoundReport[], timings: Timings, kept?: RunningFleet) {
  const last = reports[reports.length - 1];
  const problems = reports.flatMap((report) => report.problems);
  return {
    signal: last.screened?.signal ?? null,
    without_latency: last.screened?.without_latency,
    truth: last.truth ?? null,
    details: last.screened?.details ?? null,
    withheld: last.screened?.withheld ?? null,
    participants: last.participants,
    dropped: last.dropped,
    rounds: reports.map(({ round, outcome, reason, participants, dropped, killed, result, truth, ...report }) => ({
      round,
      outcome,
      reason,
      participants,
      dropped,
      killed,
      signal: report.screened?.signal ?? null,
      truth: truth ?? null,
      privacy: result?.privacy ?? null,
      errors: report.comparison && {
        mismatches: report.comparison.mismatches.length,
        ...report.comparison.standardised,
      },
      verified: report.problems.length === 0,
      timings: report.timings,
    })),
    privacy: privacyStatement(fleet, last),
    resolution: fleet.plan.resolution,
    audit: { verified: problems.length === 0, problems, authority: hex(fleet.authority.publicKey) },
    timings: { ...timings, ...last.timings },
    options: fleet.options,
    ...kept,
  };
}

/** The CLI invocation to use in suggested commands. `npm run demo` implies a checkout. */
const SECAGG = process.env.npm_lifecycle_event === 'demo' ? 'npm run secagg --' : getInstalledCommand();

/** Lists the processes that `--keep` leaves running. */
async function listRunningProcesses({ launcher, cluster }: DemoFleet) {
  const running = [...launcher.processes.values()].filter(({ isRunning }) => isRunning);
  const described = running.map(async ({ name: id, url, pid }) => {
    const role = id === 'coordinator' ? 'coordinator' : 'router-node';
    return { id, role, url: await url, pid };
  });
  const all = await Promise.all(described);
  return { running: all, dashboard: `${all[0].url}/dashboard/`, cluster };
}
type RunningFleet = Awaited<ReturnType<typeof listRunningProcesses>>;

/** In Windows PowerShell, `curl` is an alias of another command. */
const CURL = process.platform === 'win32' ? 'curl.exe' : 'curl';

const formatKill = (pids: readonly number[]): string =>
  process.platform === 'win32' ? `taskkill -f ${pids.map((pid) => `-pid ${pid}`).join(' ')}` : `kill ${pids.join(' ')}`;

/** Describes the running fleet and suggests commands to try next. */
function describeKept({ running, dashboard, cluster }: RunningFleet, fleet: DemoFleet, round: number): string[] {
  const { keys } = fleet.plan;
  const [task] = keys.map((key) => splitKey(key).task);
  const candidates = keys.filter((key) => key.endsWith(`:${task}`)).map((key) => splitKey(key).model);
  const [coordinator, router] = running.map(({ url }) => url);
  // Other users can read a command's arguments, so curl reads the header from a file.
  const header = shellQuote(`@${fleet.write('authorization.key', `Authorization: Bearer ${fleet.token}`, 0o600)}`);
  return [
    `the fleet is still running; its configuration, keys and logs are in ${fleet.folder}`,
    ...running.map(({ id, url, pid }) => `  ${id.padEnd(12)} ${url}  pid ${pid}`),
    `stop it with: ${formatKill(running.map(({ pid }) => pid))}`,
    '',
    `dashboard: ${dashboard}`,
    `node dashboard: ${router}/dashboard/`,
    `log in with: ${fleet.token}`,
    '',
    'try next:',
    `  ${SECAGG} status ${coordinator}`,
    `  ${CURL} -s ${router}/v1/rank -H ${header} -H ${shellQuote('content-type: application/json')} -d ${shellQuote(JSON.stringify({ task, candidates }))}`,
    `  ${SECAGG} audit ${coordinator} --cluster ${cluster} --round ${round} --authority ${shellQuote(`${fleet.folder}/authority.pub`)}`,
  ];
}
