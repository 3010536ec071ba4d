/**
 * Runs one of the test suites with Jest:
 *
 *   node tools/testing/run-jest.mjs unit|services|all [--tier=core|extended|all|scheduled] [JEST_ARGUMENT...]
 *
 * `unit` also runs service specs if the arguments name them. `--tier` selects one of CI's tiers, which contain both
 * unit and service specs. Without a tier, slow specs run only if an argument contains `slow`.
 */
import { join } from 'node:path';
import { run } from 'jest';
import { readSpecList } from './spec-lists.cjs';

/** These specs take minutes each. */
const slowSpecs = '\\.slow\\.spec\\.ts$';
/** These slow specs are too long for every run, or measure the timing of an otherwise idle machine. */
const scheduledSpecs = '/(busy-week|year|rlwe/timing)\\.slow\\.spec\\.ts$';
/** These specs start services as separate processes. */
const serviceSpecs =
  '/e2e/|/(apps/[^/]+|cli/demo|tools/[^/]+/(crash-test|deploy|fuzz|packages|repository|second-auditor|simulate))/test/';
const readExtendedSpecs = () => readSpecList('extended-specs.txt');

/** For each tier, returns the patterns of the specs outside it. Ignoring those lets path arguments narrow the tier. */
const ignoredByTier = {
  core: () => [slowSpecs, readExtendedSpecs()],
  extended: () => [scheduledSpecs, `^(?!.*(${slowSpecs}|${readExtendedSpecs()}))`],
  all: () => [scheduledSpecs],
  scheduled: () => [`^(?!.*${scheduledSpecs})`],
};

process.chdir(join(import.meta.dirname, '../..'));

const [suite, ...options] = process.argv.slice(2);
const tier = options.find((option) => option.startsWith('--tier='))?.slice('--tier='.length);
if (tier !== undefined && !Object.hasOwn(ignoredByTier, tier))
  throw new Error(`invalid --tier: expected core, extended, all or scheduled, got ${tier}`);
const args = options.filter((option) => !option.startsWith('--tier='));
const namesSpecs = args.some((arg) => !arg.startsWith('-'));
const unitOnly = suite === 'unit' && !namesSpecs && tier === undefined;
const wantsSlow = args.some((arg) => arg.includes('slow') || arg === '--testPathPatterns=adversary');
const ignored = [
  '/node_modules/',
  ...(tier === undefined ? (wantsSlow ? [] : [slowSpecs]) : ignoredByTier[tier]()),
  ...(unitOnly ? [serviceSpecs] : []),
];

// Give the workers a large young generation, because most allocations in specs are short-lived. Collector threads would
// only add overhead, because the workers already keep every core busy.
process.execArgv.push('--min-semi-space-size=32', '--max-semi-space-size=64', '--single-threaded-gc');
await run([
  '--config=jest.config.cjs',
  // Service specs mostly wait, but with more than three workers they miss their deadlines on two cores.
  ...(args.some((arg) => /^(-w|-i$|--maxWorkers|--runInBand)/.test(arg)) ? [] : [`--maxWorkers=${unitOnly ? 2 : 3}`]),
  ...(tier === 'all' || tier === 'extended' ? ['--runner=<rootDir>/tools/testing/runner.cjs'] : []),
  ...(suite === 'services' ? [`--testPathPatterns=${serviceSpecs}`] : []),
  ...args,
  // This option must come last, because Jest treats any following arguments as more patterns.
  `--testPathIgnorePatterns=${ignored.join('|')}`,
]);
