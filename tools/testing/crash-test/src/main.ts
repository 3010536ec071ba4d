/** Entry point of the crash test. */
import { fileURLToPath } from 'node:url';
import { exitAfterOutput, runTool } from '@secagg/sandbox/command-line';
import { formatCounts, writeJson } from '@secagg/sandbox/report';
import { crashTest } from './crash-test';
import { type CrashTestCommand, parseCommandLine } from './options';
import { crashPoints } from './points';
import { type CrashTestReport } from './report';

const built = (path: string) => fileURLToPath(new URL(`../../${path}/main.js`, import.meta.url));
const scripts = {
  coordinator: built('apps/coordinator'),
  routerNode: built('apps/router-node'),
  cli: built('tools/cli'),
};
const print = (text: string) => console.log(text);

function summarise(report: CrashTestReport, command: CrashTestCommand): void {
  const { failures, kills, kills_at_points: atPoints, kills_at_instants: atInstants, stops, contributions } = report;
  print(
    `kills             ${kills} (${atPoints} at named points, ${atInstants} at arbitrary times), and ${stops} graceful shutdowns`,
  );
  if (command.storeFaults > 0) print(`store faults      ${formatCounts(report.store_faults)}`);
  print(`points covered    ${report.points_killed_at} of ${report.points}`);
  print(`rounds            ${report.rounds} in ${report.fleets} fleets (${formatCounts(report.outcomes)})`);
  print(
    `contributions     ${contributions}, ${report.receipts} of them acknowledged; ${report.batches} batches of observations`,
  );
  print(`time              ${Math.round(report.wall_s)} s`);
  print(`failures          ${failures}`);
  for (const problem of report.problems.slice(0, 20)) print(`FAILED: ${problem.split('\n')[0]}`);
  if (failures === 0) return;
  const matrix = command.matrix ? ` --matrix${command.only === undefined ? '' : ` --only '${command.only}'`}` : '';
  print(
    `to reproduce: npm run crash-test -- --seed ${report.seed} --kills ${command.kills}${matrix}` +
      `${command.storeFaults > 0 ? ` --store-faults ${command.storeFaults}` : ''}` +
      `${command.powerLoss ? ' --power-loss' : ''} --verbose`,
  );
  print('(the seed fixes the faults and their order, but their timing within each process varies between runs)');
}

async function run(command: CrashTestCommand): Promise<number> {
  if (command.list) {
    for (const { role, name } of crashPoints) print(`${role} ${name}`);
    return 0;
  }
  const report = await crashTest(command, { scripts, print });
  writeJson(command.json, report);
  summarise(report, command);
  return report.failures === 0 ? 0 : 1;
}

await exitAfterOutput(await runTool(() => parseCommandLine(process.argv.slice(2)), run));
