/** Counts work with V8's coverage counters, because CPU time varies severalfold on a shared machine. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { type Profiler } from 'node:inspector';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';

/** Computes the priors of the given number of models at one task. */
const PROGRAM = `
  import { noOwnStatistics, priorOf, priorOptionsSchema } from '../src';
  import { catalogueOf } from '../src/catalogue';

  const nowMs = 1_750_000_000_000;
  const options = priorOptionsSchema.parse({});
  const own = [{ timeMs: nowMs, statistics: { ...noOwnStatistics, count: 1, successes: 1 } }];
  const pairs = Array.from({ length: Number(process.argv[2]) }, (_, i) => 'model-' + i + ':chat');
  const catalogue = catalogueOf(pairs, { rounds: [], own: () => own, nowMs }, options);
  for (const pair of pairs) priorOf(pair, { rounds: [], own, nowMs, isListed: true, catalogue }, options);
`;

const directory = mkdtempSync(join(tmpdir(), 'secagg-scaling-'));
const outfile = join(directory, 'priors.cjs');
beforeAll(() => {
  buildSync({ stdin: { contents: PROGRAM, resolveDir: __dirname }, bundle: true, platform: 'node', outfile });
});
afterAll(() => rmSync(directory, { recursive: true }));

/** Returns the number of calls, branches and loop iterations. Loops inside built-in functions are not counted. */
function countSteps(models: number): number {
  const coverage = join(directory, String(models));
  execFileSync(process.execPath, [outfile, String(models)], { env: { NODE_V8_COVERAGE: coverage } });
  const report = readFileSync(join(coverage, readdirSync(coverage)[0]), 'utf8');
  return (JSON.parse(report) as Profiler.TakePreciseCoverageReturnType).result
    .filter(({ url }) => url.endsWith('/priors.cjs'))
    .flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges))
    .reduce((sum, { count }) => sum + count, 0);
}

it('does the same work for each additional model', () => {
  const [small, medium, large] = [1000, 2000, 8000].map(countSteps);
  // The differences exclude the fixed cost. The ratio is 1 for a linear cost, and 3.3 for a quadratic cost.
  expect((large - medium) / 6000 / ((medium - small) / 1000)).toBeCloseTo(1, 1);
});
