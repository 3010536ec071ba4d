/**
 * Runs one of the test suites with Jest:
 *
 *   node tools/testing/run-jest.mjs unit|services|all [JEST_ARGUMENT...]
 *
 * `unit` also runs service specs if the arguments name them. Slow specs run only if an argument contains `slow`.
 */
import { join } from 'node:path';
import { run } from 'jest';

/** These specs take minutes each. */
const slowSpecs = '\\.slow\\.spec\\.ts$';
/** These specs start services as separate processes. */
const serviceSpecs =
  '/(apps/[^/]+|cli/demo|tools/[^/]+/(crash-test|deploy|fuzz|packages|second-auditor|simulate))/test/';

const [suite, ...args] = process.argv.slice(2);
const namesSpecs = args.some((arg) => !arg.startsWith('-'));
const unitOnly = suite === 'unit' && !namesSpecs;
const ignored = [
  '/node_modules/',
  ...(args.some((arg) => arg.includes('slow') || arg === '--testPathPatterns=adversary') ? [] : [slowSpecs]),
  ...(unitOnly ? [serviceSpecs] : []),
];

process.chdir(join(import.meta.dirname, '../..'));
// Give the workers a large young generation, because most allocations in specs are short-lived.
process.execArgv.push('--min-semi-space-size=32', '--max-semi-space-size=64');
await run([
  '--config=jest.config.cjs',
  // Service specs mostly wait, but with more than three workers they miss their deadlines on two cores.
  ...(args.some((arg) => /^(-w|-i$|--maxWorkers|--runInBand)/.test(arg)) ? [] : [`--maxWorkers=${unitOnly ? 2 : 3}`]),
  ...(suite === 'services' ? [`--testPathPatterns=${serviceSpecs}`] : []),
  ...args,
  // This option must come last, because Jest treats any following arguments as more patterns.
  `--testPathIgnorePatterns=${ignored.join('|')}`,
]);
