/**
 * Runs one of the test suites with Jest:
 *
 *   node tools/testing/run-jest.mjs unit|services|all [--tier=gate|all|scheduled] [JEST_ARGUMENT...]
 *
 * Without arguments, `unit` runs the quick tests of the product. Arguments can name any other spec, but scheduled
 * specs run only if an argument contains `scheduled`. `--tier` selects one of CI's tiers.
 */
import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { join, sep } from 'node:path';
import { run } from 'jest';

const root = join(import.meta.dirname, '../..');
const escapePattern = (text) => text.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');
/** Jest would insert its `<rootDir>` into a pattern without escaping it. */
const rootPattern = escapePattern(root.replaceAll(sep, '/'));

/** `npm test` and `npm run test:services` omit these specs unless an argument selects them. */
const slowSpecs = '\\.slow\\.spec\\.ts$';
/** `.ci/run all` adds these specs to the gate. */
const fullSpecs = '\\.full\\.spec\\.ts$';
/** These specs are too long for every run, repeat a study's figures, or measure the timing of an idle machine. */
const scheduledSpecs = '\\.scheduled\\.spec\\.ts$';
/** These specs start services. */
const serviceSpecs =
  `${rootPattern}/(e2e|apps/([^/]+|cli/demo)/test|` +
  'tools/[^/]+/(crash-test|deploy|fuzz|packages|repository|second-auditor|simulate)/test)/';
/** These specs test the project's own harnesses, studies and build scripts. */
const toolSpecs = `${rootPattern}/(tools|libs/support)/`;
/** The only service spec of the quick tests. */
const auditedRound = '/e2e/rounds/recommended-fleet\\.spec\\.ts$';

/** Returns a pattern that matches the given paths, which are relative to the workspace. */
const matchPaths = (paths) => `/(${paths.map(escapePattern).join('|')})$`;
const allExcept = (...patterns) => `^(?!.*(${patterns.join('|')}))`;

/** Finds the specs that the scheduled tier repeats with a new seed, or with the versions that other tiers omit. */
function findVariableSpecs() {
  const usage = "from '(fast-check|@secagg/testbed/(node-versions|versions))'|env\\.TEST_PROPERTY_SEED";
  const args = ['grep', '--untracked', '--files-with-matches', '--extended-regexp', usage, '*.spec.ts'];
  return matchPaths(execFileSync('git', args, { encoding: 'utf8' }).trim().split('\n'));
}

/** For each tier, returns the patterns of the specs outside it. Ignoring those lets path arguments narrow the tier. */
const ignoredByTier = {
  gate: () => [scheduledSpecs, fullSpecs],
  all: () => [scheduledSpecs],
  scheduled: () => [allExcept(scheduledSpecs, findVariableSpecs())],
};

process.chdir(root);

const [suite, ...options] = process.argv.slice(2);
const tier = options.find((option) => option.startsWith('--tier='))?.slice('--tier='.length);
if (tier !== undefined && !Object.hasOwn(ignoredByTier, tier))
  throw new Error(`invalid --tier: expected gate, all or scheduled, got ${tier}`);
const args = options.filter((option) => !option.startsWith('--tier='));
const hasPaths = args.some((arg) => !arg.startsWith('-'));
const isQuick = suite === 'unit' && tier === undefined && !hasPaths;

function listIgnored() {
  if (tier !== undefined) return ignoredByTier[tier]();
  if (isQuick) return [...ignoredByTier.gate(), slowSpecs, toolSpecs, `${allExcept(auditedRound)}.*(${serviceSpecs})`];
  const wantsSlow = hasPaths || suite === 'all';
  const wantsScheduled = args.some((arg) => arg.includes('scheduled'));
  return [...(wantsSlow ? [] : [slowSpecs]), ...(wantsScheduled ? [] : [scheduledSpecs])];
}

if (tier === 'gate') process.env.TEST_VERSIONS ??= 'latest';
if (tier === 'scheduled') {
  process.env.TEST_VERSIONS ??= 'between';
  process.env.TEST_PROPERTY_SEED ??= String(randomInt(2 ** 31));
  console.error(`Property tests use TEST_PROPERTY_SEED=${process.env.TEST_PROPERTY_SEED}`);
}

await run([
  '--config=jest.config.cjs',
  // Service specs spend much of their time waiting, so they need more than one worker per core.
  ...(args.some((arg) => /^(-w|-i$|--maxWorkers|--runInBand)/.test(arg)) ? [] : [`--maxWorkers=${isQuick ? 2 : 4}`]),
  ...(suite === 'services' ? [`--testPathPatterns=${serviceSpecs}`] : []),
  ...(tier === 'scheduled' ? ['--runner=<rootDir>/tools/testing/scheduled-runner.cjs'] : []),
  ...args,
  // This option must come last, because Jest treats any following arguments as more patterns.
  `--testPathIgnorePatterns=${['/node_modules/', ...listIgnored()].join('|')}`,
]);
