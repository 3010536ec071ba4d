/** Runs apps/coordinator/test/replicas.full.spec.ts at full scale. Run `npm run replica-test -- --help` for usage. */
import { realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { InvalidArgumentError } from 'commander';
import { run } from 'jest';
import { scriptCommand } from '../build/command.mjs';
import { root } from '../build/declarations.mjs';

/** This throws if the spec has moved, even with `--help`. */
const spec = realpathSync(join(root, 'apps/coordinator/test/replicas.full.spec.ts'));

const positive = (text) => {
  if (!/^[1-9]\d{0,6}$/.test(text)) throw new InvalidArgumentError('Expected a positive integer.');
  return text;
};

const { killDatabase, routers, rounds, seed, sendingMs, suite, json } = scriptCommand(
  'replica-test',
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
  .parse()
  .opts();

Object.assign(process.env, {
  TEST_REPLICA_KILL_DATABASE: killDatabase ? '1' : '0',
  TEST_REPLICA_ROUTERS: routers,
  TEST_REPLICA_ROUNDS: rounds,
  TEST_REPLICA_SEED: seed ?? String(Date.now()),
  TEST_REPLICA_SENDING_MS: sendingMs,
  TEST_REPLICA_REQUIRED: '1',
  ...(suite === undefined ? {} : { TEST_SUITE: suite }),
  ...(json === undefined ? {} : { TEST_REPLICA_JSON: resolve(json) }),
});
await run(['--config', join(root, 'jest.config.cjs'), spec]);
