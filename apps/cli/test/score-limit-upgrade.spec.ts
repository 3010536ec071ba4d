/** Tests the commands that consult a running coordinator about the limit on scores. Its node `a` runs 0.17.0. */
import { useOfflineFleets } from './support/offline-fleet';

jest.mock('../src/requests/clients', () => {
  const overview = {
    not_upgraded: [],
    not_upgraded_for_layout_v2: [],
    not_upgraded_for_quotas: [],
    not_upgraded_for_score_limit: ['a'],
  };
  return {
    ...jest.requireActual('../src/requests/clients'),
    withCoordinator: (_url: string, _options: unknown, use: (client: unknown) => unknown) =>
      use({ overview: async () => overview }),
  };
});

const { create } = useOfflineFleets();
const RECOMMENDED = expect.stringContaining('--max-scores-per-pair 250');

it.each([
  ['--input signals', '--input requests', undefined],
  ['--max-scores-per-pair off', '--input requests', RECOMMENDED],
  ['--max-scores-per-pair off', '--input signals', undefined],
  ['--max-scores-per-pair off', '--measures success,cost', undefined],
  ['--max-scores-per-pair off --min-routers-per-pair 1', '--input requests --requests-per-pair 200', undefined],
])('bases the advice for a fleet with %s on the terms after %s', async (options, upgrade, expected) => {
  const fleet = await create(`--owners several --models m ${options}`);
  expect((await fleet.readOutput(`fleet upgrade ${upgrade} --dry-run`)).recommendation).toEqual(expected);
});

it('requires 0.18.0 for a limit on scores', async () => {
  const fleet = await create('--models m --max-scores-per-pair off');
  expect(await fleet.readError('fleet policy --cluster eu --max-scores-per-pair 250')).toContain('older than 0.18.0');
});

describe('when an upgrade makes a fleet without quotas count scores', () => {
  const UPGRADE = 'fleet upgrade --input requests --force --dry-run';

  it.each(['--quotas on', '--max-scores-per-pair off'])('fails until it has the remedy %s', async (remedy) => {
    const fleet = await create('--models m --input signals --quotas off');
    expect(await fleet.readError(UPGRADE)).toContain(remedy);
    const { pairs } = await fleet.readOutput(`${UPGRADE} ${remedy}`);
    expect(String(pairs).includes('250 scores')).toBe(remedy === '--quotas on');
  });
});
