/** Runs apps/coordinator/test/replicas.spec.ts at full scale. Run `npm run replica-test -- --help` for usage. */
import { spawn } from 'node:child_process';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, InvalidArgumentError } from 'commander';

const root = fileURLToPath(new URL('../..', import.meta.url));

const positive = (text) => {
  if (!/^[1-9]\d{0,6}$/.test(text)) throw new InvalidArgumentError('Expected a positive integer.');
  return text;
};

function settings() {
  const { killDatabase, routers, rounds, seed, sendingMs, suite, json } = new Command('replica-test')
    .description(
      'Runs three coordinators on one PostgreSQL database, and kills or suspends one of them ' +
        'every two seconds while routers contribute.',
    )
    .option('--routers <n>', 'number of contributing routers', positive, '300')
    .option('--rounds <n>', 'number of rounds', positive, '3')
    .option('--seed <s>', 'seed that determines the kills (default: the current time)')
    .option('--sending-ms <ms>', "duration over which a round's contributions are spread", positive, '20000')
    .option('--kill-database', 'sometimes kill the database instead', false)
    .option('--suite <name>', 'cipher suite of the rounds (default: pad)')
    .option('--json <file>', 'write the results as JSON')
    .allowExcessArguments(false)
    .showHelpAfterError('(run with --help for usage)')
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
    .parse()
    .opts();
  return {
    TEST_REPLICA_KILL_DATABASE: killDatabase ? '1' : '0',
    TEST_REPLICA_ROUTERS: routers,
    TEST_REPLICA_ROUNDS: rounds,
    TEST_REPLICA_SEED: seed ?? String(Date.now()),
    TEST_REPLICA_SENDING_MS: sendingMs,
    TEST_REPLICA_REQUIRED: '1',
    ...(suite === undefined ? {} : { TEST_SUITE: suite }),
    ...(json === undefined ? {} : { TEST_REPLICA_JSON: resolve(json) }),
  };
}

const environment = { ...process.env, ...settings() };
const jest = [
  join(root, 'node_modules/jest/bin/jest.js'),
  '--config',
  join(root, 'jest.config.cjs'),
  join(root, 'apps/coordinator/test/replicas.spec.ts'),
];
const child = spawn(process.execPath, jest, { env: environment, stdio: 'inherit' });
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => child.kill(signal));
child.on('close', (code) => {
  process.exitCode = code ?? 1;
});
