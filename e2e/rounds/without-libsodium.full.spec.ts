/** The `sodium-native` package is optional. Tests a round in which the coordinator and a member lack it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { Fleet } from '../support/fleet';
import { type Running } from '../support/services';

const fleet = new Fleet();
afterAll(() => fleet.close());

/** A preload script that makes the package appear to be missing. */
const WITHOUT_PACKAGE = `
  const Module = require('node:module');
  const resolve = Module._resolveFilename;
  Module._resolveFilename = function (name, ...rest) {
    if (name === 'sodium-native') throw Object.assign(new Error('not installed'), { code: 'MODULE_NOT_FOUND' });
    return resolve.call(this, name, ...rest);
  };
`;

const hasLoaded = ({ process: { pid } }: Running): boolean =>
  readFileSync(`/proc/${pid}/maps`, 'utf8').includes('sodium-native');

const listImplementationLines = (service: Running): unknown[] =>
  service
    .log()
    .split('\n')
    .filter((line) => line.includes('for signatures'))
    .map((line) => JSON.parse(line));

it('publishes the exact sum with and without native libsodium, and logs which', async () => {
  writeFileSync(fleet.at('without-package.cjs'), WITHOUT_PACKAGE);
  const without = { NODE_OPTIONS: `--require ${fleet.at('without-package.cjs')}` };
  await fleet.initialise({ options: '--models m --tasks chat', isExact: true });
  const coordinator = await fleet.startCoordinator(without, findShippedProgram);
  await fleet.enrol();
  const nodes = await Promise.all([
    fleet.startNode('router-0', {}, findShippedProgram),
    fleet.startNode('router-1', without, findShippedProgram),
  ]);
  await fleet.startNodes();
  for (const [i, id] of fleet.ids.entries()) await fleet.observe(id, i + 1);
  const { signal } = await fleet.readResult(await fleet.runRound());
  expect(signal.reward_signals['m:chat'].total_samples).toBe(15);
  const warning = (text: string) => ({
    level: 40,
    msg: expect.stringContaining(text),
    reasons: ['sodium-native failed to load: not installed'],
  });
  expect([...nodes, coordinator].map(listImplementationLines)).toMatchObject([
    [{ level: 30, msg: 'using sodium-native for signatures and sodium-native for stored secrets' }],
    [warning('using node:crypto for signatures and libsodium-wrappers for stored secrets,')],
    // The coordinator has no store key.
    [warning('using node:crypto for signatures,')],
  ]);
  if (process.platform === 'linux') expect([...nodes, coordinator].map(hasLoaded)).toEqual([true, false, false]);
});
