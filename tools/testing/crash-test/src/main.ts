/** Entry point of the crash test. */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { runTool } from '@secagg/sandbox/command-line';
import { crashTest, type CrashTestReport } from './crash-test';
import { type CrashTestCommand, parseCommandLine } from './options';
import { crashPoints } from './points';

const built = (path: string) => fileURLToPath(new URL(`../../${path}/main.js`, import.meta.url));
const scripts = {
  coordinator: built('apps/coordinator'),
  routerNode: built('apps/router-node'),
  cli: built('tools/cli'),
};
const print = (text: string) => console.log(text);

function summarise(report: CrashTestReport, command: CrashTestCommand): void {
  const { failures, kills, outcomes, contributions } = report;
  const counts = Object.entries(outcomes).map(([outcome, count]) => `${count} ${outcome}`);
  const rows: [string, string][] = [
    [
      'kills',
      `${kills} (${report.kills_at_points} at named points, ${report.kills_at_instants} at arbitrary times), ` +
        `and ${report.stops} graceful shutdowns`,
    ],
    ['points covered', `${report.points_killed_at} of ${report.points}`],
    ['rounds', `${report.rounds} in ${report.fleets} fleets (${counts.join(', ')})`],
    [
      'contributions',
      `${contributions}, ${report.receipts} of them acknowledged; ${report.batches} batches of observations`,
    ],
    ['time', `${Math.round(report.wall_s)} s`],
    ['failures', String(failures)],
  ];
  for (const [name, value] of rows) print(`${name.padEnd(17)} ${value}`);
  for (const problem of report.problems.slice(0, 20)) print(`FAILED: ${problem.split('\n')[0]}`);
  if (failures === 0) return;
  const matrix = command.matrix ? ` --matrix${command.only === undefined ? '' : ` --only '${command.only}'`}` : '';
  print(
    `to reproduce: npm run crash-test -- --seed ${report.seed} --kills ${command.kills}${matrix}` +
      `${command.powerLoss ? ' --power-loss' : ''} --verbose`,
  );
  print('(the seed fixes the kills and their order, but their timing within each process varies between runs)');
}

async function run(command: CrashTestCommand): Promise<number> {
  if (command.list) {
    for (const { role, name } of crashPoints) print(`${role} ${name}`);
    return 0;
  }
  const report = await crashTest(command, { scripts, print }).catch((error: unknown) => {
    console.error(`crash-test: ${error instanceof Error ? error.message : String(error)}`);
    return undefined;
  });
  if (report === undefined) return 1;
  if (command.json !== undefined) writeFileSync(command.json, `${JSON.stringify(report, null, 2)}\n`);
  summarise(report, command);
  return report.failures === 0 ? 0 : 1;
}

process.exit(await runTool(() => parseCommandLine(process.argv.slice(2)), run));
