/** Command-line options of `simulate`. */
import { availableParallelism } from 'node:os';
import { pieces } from '@secagg/crypto/internal/replication/committee';
import { suiteNames } from '@secagg/crypto/internal/suites/suite';
import { type RoundConfig } from '@secagg/schema';
import { MAX_VECTOR_LENGTH } from '@secagg/schema/internal/layout/vector';
import { numberFrom, oneOf, outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { hasThreadClock } from './meter';

type Suite = RoundConfig['suite'];

/** A second thread pays off at this number of routers. */
const LARGE = 2000;

const SET_BY_PAIRS = ['dimension', 'suite', 'minParticipants', 'check', 'rho', 'unsafeNoNoise', 'threads'];

const command = () =>
  toolCommand('simulate', 'Runs rounds of a whole fleet in one process and measures their cost.')
    .option('--routers <n>', 'number of routers (default: 300, or 50 for routing)', wholeNumber(1, 1_000_000))
    .option(
      '--dimension <d>',
      'vector length in words; --check requests rounds it up to whole model–task pairs',
      wholeNumber(1, MAX_VECTOR_LENGTH),
      1024,
    )
    .option(
      '--pairs <p>',
      'use the policy of --owners several without speed and its minimum, and this many model–task pairs',
      wholeNumber(1, 512),
    )
    .option('--dropout <p>', 'fraction of routers that drop out after the announcement', numberFrom(0, 0.999), 0)
    .option(
      '--suite <s>',
      'cipher suite; the lattice suites are meant for long vectors',
      oneOf(...(suiteNames as Suite[])),
      'pad' as const,
    )
    .option('--committee <m>', 'committee size', wholeNumber(1, 30), 7)
    .option('--threshold <t>', 'members needed to decrypt a sum', wholeNumber(1, 15), 3)
    .option(
      '--min-participants <k>',
      'minimum participants (default: half of the expected number)',
      wholeNumber(1, 1_000_000),
    )
    .option(
      '--requests <r>',
      'requests per router, unless the round sums vectors (default: 50, or 1000 for routing)',
      wholeNumber(0, 1000),
    )
    .option(
      '--check <what>',
      'with "requests", routers prove that they stay within a limit per pair',
      oneOf('none', 'requests'),
    )
    .option('--invalid <k>', 'participants that send an invalid input; requires --check requests', wholeNumber(0, 1000))
    .option('--rho <x>', 'privacy cost of a round', numberFrom(1e-6, 1e3), 0.1)
    .option('--unsafe-no-noise', 'disable differential privacy noise', false)
    .option('--settle', 'also measure attestation by members and settlement by a sample of routers', false)
    .option(
      '--rounds <k>',
      'number of rounds; metrics are medians (default: 1, or 12 for routing)',
      wholeNumber(1, 1000),
    )
    .option('--warm-up <k>', 'number of unmeasured rounds to run first (default: none)', wholeNumber(1, 1000))
    .option(
      '--threads <t>',
      `1 or 2 (default: 2 for ${LARGE} or more routers, if per-thread CPU time is available)`,
      wholeNumber(1, 2),
    )
    .option('--worlds <w>', 'number of independent trials for --scenario routing', wholeNumber(1, 100), 3)
    .option('--seed <s>', 'UNSAFE: derive all randomness, including keys, from this seed')
    .option('--json <file>', 'write the results as JSON', outputFile)
    .option(
      '--scenario <name>',
      '"routing" compares the regret of routing with local, federated and pooled data, on real outcomes if you ' +
        'pass --input. "accuracy" measures the errors of the signal. "quality" measures the quality and cost of routing among many models. ' +
        '"compare" measures the recommendations of background comparisons. "regressions" measures the detection of a degraded model. For their options, run ' +
        '--scenario routing --input FILE --help or --scenario NAME --help',
      oneOf('protocol', 'routing'),
      'protocol',
    );

/**
 * @throws CommanderError after printing the usage error
 * @throws RangeError if the committee size and threshold are invalid
 */
export function parseCommandLine(args: readonly string[]) {
  const program = command().parse([...args], { from: 'user' });
  const { committee: size, threshold, worlds, json, scenario, ...given } = program.opts();
  pieces(size, threshold);
  const defaults =
    scenario === 'routing' ? { routers: 50, rounds: 12, requests: 1000 } : { routers: 300, rounds: 1, requests: 50 };
  const { routers, rounds, requests: requestsPerRouter, ...rest } = { ...defaults, ...given };
  if (routers < size) program.error(`error: --routers must be at least the committee size (${size}), got ${routers}`);
  if ((rest.minParticipants ?? 1) > routers)
    program.error(`error: --min-participants must not exceed --routers (${routers})`);
  const replaced = SET_BY_PAIRS.find((name) => program.getOptionValueSource(name) === 'cli');
  if (rest.pairs && replaced) {
    const flag = replaced.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    program.error(`error: --pairs cannot be combined with --${flag}`);
  }
  const isChecked = rest.check === 'requests';
  if (rest.invalid && !isChecked) program.error('error: --invalid requires --check requests');
  if (isChecked && rest.threads === 2) program.error('error: --check requests requires --threads 1');
  if ((rest.invalid ?? 0) >= routers - Math.round(routers * rest.dropout) && isChecked)
    program.error('error: --invalid must be less than the number of participants');
  const benefitsFromSecondThread =
    !isChecked && !rest.pairs && routers >= LARGE && hasThreadClock() && availableParallelism() > 1;
  const { seed, threads = benefitsFromSecondThread ? 2 : 1 } = rest;
  return {
    json,
    scenario,
    simulation: { ...rest, routers, rounds, requestsPerRouter, threads, committee: { size, threshold } },
    routing: { routers, rounds, requests: Math.max(1, requestsPerRouter), seed, worlds },
  };
}

export type CommandLine = ReturnType<typeof parseCommandLine>;
export type SimulationOptions = CommandLine['simulation'];
