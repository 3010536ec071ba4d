/** The `sodium-native` package is optional. Tests a round in which only one service has it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { LATE_SLOT } from '../support/send-slot';
import { TrialFleet, type Running } from '../support/trial-fleet';

const ids = ['router-0', 'router-1', 'router-2', 'router-3'];
const fleet = new TrialFleet(ids);
afterAll(() => fleet.remove());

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

it('publishes the exact sum with and without native libsodium', async () => {
  writeFileSync(fleet.at('without-package.cjs'), WITHOUT_PACKAGE);
  const without = { NODE_OPTIONS: `--require ${fleet.at('without-package.cjs')}` };
  const settings = { ...LATE_SLOT, SECAGG_UNSAFE_NO_NOISE: 'true' };
  await fleet.create([
    ...['--committee', '4', '--threshold', '2', '--min-participants', '2', '--assumed-colluders', '0'],
    '--unsafe-no-noise',
  ]);
  await fleet.startCoordinator(
    { minParticipantsPerGroup: 2, maxParticipants: 4, privacy: { rho: 'unsafe-none' } },
    {},
    without,
  );
  await fleet.startNode('router-0', settings);
  for (const id of ids.slice(1)) await fleet.startNode(id, { ...settings, ...without });
  await fleet.startEpoch();
  for (const [i, id] of ids.entries()) await fleet.observe(id, i + 1);
  const round = await fleet.startRound(30_000);
  expect(await fleet.outcome(round)).toMatchObject({ phase: 'published', contributions: 4 });
  for (const id of ids) await fleet.settled(id, round);
  const { signal } = (await fleet.secagg(
    ...['round', 'result', fleet.origin, '--cluster', fleet.cluster, '--round', String(round)],
    ...['--authority', 'fleet/authority.pub'],
  )) as { signal: { reward_signals: Record<string, { total_samples: number }> } };
  expect(signal.reward_signals['m:chat'].total_samples).toBe(10);

  if (process.platform === 'linux')
    expect([fleet.node('router-0'), fleet.node('router-1'), fleet.coordinator as Running].map(hasLoaded)).toEqual([
      true,
      false,
      false,
    ]);
});
