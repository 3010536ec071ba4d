/** Tests the option `--max-scores-per-pair` in a fleet's policy, without a running coordinator. */
import { json } from './support/secagg';
import { useOfflineFleets } from './support/offline-fleet';

const { prepare, create } = useOfflineFleets();
const POLICY = 'fleet policy --cluster eu';

describe('a new fleet', () => {
  it.each([
    ['--owners several', 250],
    ['--owners several --verified-inputs off --min-routers-per-pair 1', 250],
    ['--owners several --max-scores-per-pair 1,000', 1000],
    ['--owners several --max-scores-per-pair OFF', undefined],
    ['--owners several --input signals', undefined],
    ['--owners several --measures success,cost', undefined],
    ['--quotas off --max-scores-per-pair off', undefined],
    ['--owners several --requests-per-pair 250 --min-routers-per-pair 1', undefined],
    ['--owners one', undefined],
    ['--owners one --max-scores-per-pair 300', 300],
  ])('with %s has the limit %s', async (options, limit) => {
    const { readPairs, warnings } = await create(`--models m ${options}`);
    expect([readPairs()?.max_scores, warnings]).toEqual([limit, expect.not.stringContaining('scores per pair')]);
  });

  it.each([
    ['--max-scores-per-pair 31', true],
    ['--max-scores-per-pair 40', false],
    ['--epsilon 0.04 --min-routers-per-pair 1', true],
  ])('with %s warns only if all routers together count too few scores', async (options, isLow) => {
    const fleet = await create(`--owners several --models m ${options}`);
    const { warnings = [] } = await fleet.readOutput(`${POLICY} --requests-per-pair 2000 --dry-run`);
    for (const text of [fleet.warnings, String(warnings)]) expect(text.includes('routers can count only')).toBe(isLow);
  });

  it.each([
    ['--quotas off', 'requires --quotas on; to give up that limit, also pass --max-scores-per-pair off'],
    ['--max-scores-per-pair 2500', '--requests-per-pair above 2500'],
    ['--owners one --quotas off --max-scores-per-pair 250', 'requires --quotas on'],
    ['--owners several --input signals --max-scores-per-pair 250', 'requires --input requests and the measure quality'],
    ['--owners several --max-scores-per-pair 0', 'a whole number from 1 to 999999, or off'],
    ['--owners several --max-scores-per-pair none', 'a whole number from 1 to 999999, or off'],
    ['--owners several --max-scores-per-pair 1000000', 'a whole number from 1 to 999999, or off'],
  ])('rejects %s', async (options, message) => {
    const { init, readError } = await prepare();
    expect(await readError(`${init} --models m ${options}`)).toContain(message);
  });
});

describe('a fleet with the limit', () => {
  const createFleet = () => create('--owners several --models m');

  it.each(['--epsilon 0.4', '--requests-per-pair 1000', '--tasks chat'])('retains it after %s', async (options) => {
    const fleet = await createFleet();
    expect(await fleet.run(`${POLICY} ${options}`)).not.toContain('scores');
    expect(fleet.readPairs()?.max_scores).toBe(250);
  });

  it.each([
    ['--quotas off', '--quotas on'],
    ['--input signals', '--input requests and the measure quality'],
    ['--measures success', '--input requests and the measure quality'],
    ['--requests-per-pair 250 --min-routers-per-pair 1', 'a --requests-per-pair above 250'],
  ])('rejects %s, until the operator gives up the limit', async (options, missing) => {
    const fleet = await createFleet();
    expect(await fleet.readError(`${POLICY} ${options}`)).toMatch(
      new RegExp(`250 scores per pair requires ${missing};.*--max-scores-per-pair off`),
    );
    expect(fleet.readPairs()?.max_scores).toBe(250);
    await fleet.run(`${POLICY} ${options} --max-scores-per-pair off`);
    expect(fleet.readPairs()?.max_scores).toBeUndefined();
  });

  it.each([
    ['500', '500 per pair'],
    ['off', 'none'],
  ])('states the change to %s', async (value, text) => {
    const { changes, warnings } = await (await createFleet()).readOutput(`${POLICY} --max-scores-per-pair ${value}`);
    expect(changes).toContain(`limit on scores: ${text} (was: 250 per pair)`);
    expect(String(warnings)).toContain("each member's weight in quality");
    expect(String(warnings)).not.toMatch(/discards|omits|0\.18\.0/);
  });
});

describe('a fleet without the limit', () => {
  it('does not gain it with quotas', async () => {
    const fleet = await create('--models m --quotas off --max-scores-per-pair off');
    await fleet.run(`${POLICY} --quotas on`);
    expect(fleet.readPairs()?.max_scores).toBeUndefined();
  });

  it.each([
    ['--input signals', '--input requests', 250],
    ['--measures success', '--measures success,quality', 250],
    ['--requests-per-pair 250 --min-routers-per-pair 1', '--requests-per-pair 251', 250],
    ['--input signals', '--input requests --max-scores-per-pair off', undefined],
    ['--owners one --input signals', '--input requests', undefined],
  ])('that starts with %s has after %s the limit %s', async (options, change, limit) => {
    const fleet = await create(`--models m ${options}`);
    await fleet.run(`${POLICY} ${change}`);
    expect(fleet.readPairs()?.max_scores).toBe(limit);
  });
});

it('plans the error of quality with the counted scores', async () => {
  const plan = (scores: number) =>
    json(...`privacy plan --epsilon 0.5 --owners several --routers 6 --requests 9000 --scores ${scores}`.split(' '));
  const [below, atLimit, above] = [await plan(750), await plan(1500), await plan(9000)];
  expect(above).toMatchObject({ standard_errors: atLimit.standard_errors, counted_scores_per_key: 1500 });
  expect(below.standard_errors).not.toEqual(atLimit.standard_errors);
});
