/** The `regressions` scenario. */
import { join } from 'node:path';
import { MIN_PARTICIPANTS } from '@secagg/fixtures/noisy-round';
import { getErrorMessage } from '@secagg/host/faults';
import { numberFrom, outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { readJson, readJsonLines } from '@secagg/sandbox/json-lines';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { uniform } from '@secagg/test-support/random';
import { type Outcomes, tabulateOutcomes } from '@secagg/sandbox/regressions/traffic';
import { writeJson } from '@secagg/sandbox/report';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import * as z from 'zod';
import { measureRecorded } from './recorded-study';
import { readRecordings } from './recordings';
import { measureRegressions } from './study';

export const parseRegressionOptions = (args: readonly string[]) =>
  toolCommand('simulate --scenario regressions', 'Measures how reliably a fleet detects a model that became worse.')
    .option('--data <dir>', 'directory with models.json and open.jsonl.gz (default: generated answers)')
    .option('--recorded <dir>', 'replay uptime.csv and clients.csv from this directory instead')
    .option('--tasks <n>', 'number of tasks, with --recorded', wholeNumber(1, DEFAULT_TASKS.length), 1)
    .option('--every-six-hours', 'run four rounds a day instead of one, with --recorded')
    .option('--routers <n>', 'number of gateways; 1 is a gateway alone, without noise', wholeNumber(1, 5000), 40)
    .option(
      '--watched <k>',
      'number of watched models: 2 for one pair, or 0 to send only signals',
      wholeNumber(0, 8),
      2,
    )
    .option('--loss <points>', 'percentage points of correct answers that one model loses', numberFrom(0, 100), 5)
    .option('--seeds <n>', 'number of runs (default: 300, or 20 with --recorded)', wholeNumber(1, 100_000))
    .option('--json <file>', 'write the results to this file', outputFile)
    .option('--scenario <name>', 'regressions')
    .parse([...args], { from: 'user' })
    .opts();

function readOutcomes(directory: string): Outcomes {
  const models = readJson(join(directory, 'models.json'), z.array(z.object({ model: modelSchema })).min(1));
  const file = join(directory, 'open.jsonl.gz');
  const correct = z.array(z.number().min(0).max(1)).length(models.length);
  const rows = readJsonLines(file, z.object({ source: z.string().optional(), correct }));
  if (rows.length === 0) throw new Error(`${file} contains no prompts`);
  return tabulateOutcomes(
    models.map(({ model }) => model),
    rows.map((row) => ({ task: row.source ?? 'general', correct: row.correct })),
  );
}

/** Every gateway has the same mix of these prompts. */
function generateOutcomes(): Outcomes {
  const { models, traffic } = generateWorkload(uniform(1), 4000);
  return tabulateOutcomes(
    models.map(({ name }) => name),
    traffic.map(({ correct }) => ({ task: 'general', correct })),
  );
}

type Options = ReturnType<typeof parseRegressionOptions>;

function measure(given: Options): Record<string, number | null> {
  const { data, recorded, routers, watched, loss, tasks, seeds, everySixHours } = given;
  if (routers > 1 && routers < MIN_PARTICIPANTS)
    throw new Error(`--routers must be 1 or at least ${MIN_PARTICIPANTS}, the minimum of a round, got ${routers}`);
  if (recorded !== undefined) {
    const options = { routers, tasks, seeds: seeds ?? 20, roundHours: everySixHours ? 6 : 24 };
    return { ...options, ...measureRecorded(readRecordings(recorded), options) };
  }
  const outcomes = data === undefined ? generateOutcomes() : readOutcomes(data);
  if (watched === 1 || watched > outcomes.models.length)
    throw new Error(
      `--watched counts models: expected 0, or from 2 (one pair) to the ${outcomes.models.length} in the data, got ${watched}`,
    );
  const options = { routers, watched, loss, seeds: seeds ?? 300 };
  return { ...options, ...measureRegressions(outcomes, options) };
}

export function runRegressions(options: Options): number {
  try {
    const report = measure(options);
    writeJson(options.json, report);
    for (const [name, value] of Object.entries<number | null>(report))
      console.log(`${name.padEnd(30)} ${value === null ? 'none' : Number(value.toFixed(3))}`);
    return 0;
  } catch (error) {
    console.error(`error: ${getErrorMessage(error)}`);
    return 2;
  }
}
