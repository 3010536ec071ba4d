/** Tests the option `--quotas` in a fleet's policy, without a running coordinator. */
import { findPairQuota } from '@secagg/schema/internal/layout/signed-pairs';
import { chooseLocalLimits } from '../src/local-fleet/options';
import { useOfflineFleets } from './support/offline-fleet';

const { prepare, create } = useOfflineFleets();
const POLICY = 'fleet policy --cluster eu';
const WITHOUT_QUOTAS = '--quotas off --max-scores-per-pair off';
const listModels = (count: number): string => Array.from({ length: count }, (_, i) => `m${i}`).join();

describe('a new fleet', () => {
  it.each([
    ['--owners several', 12_500],
    ['--owners several --input signals', 12_500],
    ['--owners several --requests-per-pair 100 --min-routers-per-pair 1', 800],
    [WITHOUT_QUOTAS, undefined],
    ['--owners one', 500_000],
    ['--owners one --quotas off', undefined],
  ])('with %s has the quota %s', async (options, quota) => {
    const { readQuota, warnings } = await create(`--models m ${options}`);
    expect([readQuota(), warnings]).toEqual([quota, expect.not.stringContaining('quotas')]);
  });

  it('has quotas for the most pairs that proofs allow', async () => {
    expect((await create(`--owners several --models ${listModels(256)} --tasks chat`)).readQuota()).toBe(2500);
  });

  it('states the disk space of a busy node', async () => {
    const { init, readOutput } = await prepare();
    const { disk } = await readOutput(`${init} --owners several --models ${listModels(84)} --dry-run`);
    expect(disk).toContain('a busy node needs up to 570 MB');
  });

  it.each([
    [`--models ${listModels(257)} --tasks chat`, '--requests-per-pair 2490 or less'],
    [`--owners one --models ${listModels(13)} --requests-per-pair 100000`, '--requests-per-pair 98461 or less'],
    [`--owners one --models ${listModels(801)} --tasks chat`, 'at most 1600 pairs'],
  ])('fails if its quotas do not fit, until the operator gives them up (%#)', async (names, message) => {
    const { init, readError, run, readQuota } = await prepare();
    const command = `${init} ${names} --verified-inputs off --min-routers-per-pair 1`;
    expect(await readError(command)).toMatch(new RegExp(`${message}.*--quotas off`));
    await run(`${command} ${WITHOUT_QUOTAS}`);
    expect(readQuota()).toBeUndefined();
  });
});

describe('the default limit per pair of one owner', () => {
  it.each([
    [12, '', 100_000],
    [13, '', 98_461],
    [41, ' --tasks chat', 15_609],
    [41, ' --quotas off', 100_000],
  ])('is, for %d models%s, %d', async (models, options, limit) => {
    const fleet = await create(`--owners one --models ${listModels(models)}${options}`);
    expect(fleet.readPairs()?.max_requests).toBe(limit);
  });

  it('falls if a later policy adds pairs', async () => {
    const fleet = await create(`--owners one --models ${listModels(20)}`);
    const { changes } = await fleet.readOutput(`${POLICY} --tasks chat`);
    expect(changes).toContain('limit on requests: 32000 per pair (was: 64000 per pair)');
  });

  it('does not replace a limit that the operator chose', async () => {
    const fleet = await create(`--owners one --models ${listModels(20)} --requests-per-pair 50000`);
    expect(await fleet.readError(`${POLICY} --tasks chat`)).toContain('--requests-per-pair 32000 or less');
  });
});

describe('a fleet with quotas', () => {
  const createFleet = () => create(`--owners several --models ${listModels(40)}`);

  it.each([
    ['--epsilon 0.4', 12_500],
    ['--quotas on', 12_500],
    ['--requests-per-pair 1000', 5000],
    ['--tasks chat', 6250],
  ])('signs after %s the quota %d, without a switch', async (options, quota) => {
    const fleet = await createFleet();
    expect(await fleet.run(`${POLICY} ${options}`)).not.toContain('quotas');
    expect(fleet.readQuota()).toBe(quota);
  });

  it('rejects a limit that does not fit, and names one that does', async () => {
    const fleet = await createFleet();
    const [, option] = /(--requests-per-pair \d+) or less/.exec(
      await fleet.readError(`${POLICY} --requests-per-pair 32001`),
    ) ?? [''];
    expect(fleet.readQuota()).toBe(12_500);
    await fleet.run(`${POLICY} ${option}`);
    expect(fleet.readQuota()).toBe(32_000);
  });

  it('states the consequences of removing them', async () => {
    const fleet = await createFleet();
    expect(await fleet.run(`${POLICY} ${WITHOUT_QUOTAS}`)).toMatch(/discards the current period[^]*higher epsilon/);
    expect(fleet.readQuota()).toBeUndefined();
  });

  it('applies the option to the only cluster', async () => {
    const fleet = await createFleet();
    await fleet.run(`fleet policy ${WITHOUT_QUOTAS}`);
    expect(fleet.readQuota()).toBeUndefined();
  });
});

describe('a fleet without quotas', () => {
  const OPTIONS = '--owners several --models m --epsilon 0.2';

  it('does not gain them through another change', async () => {
    const fleet = await create(`${OPTIONS} ${WITHOUT_QUOTAS}`);
    await fleet.run(`${POLICY} --requests-per-pair 2000`);
    expect(fleet.readQuota()).toBeUndefined();
  });

  it('warns that a switch discards the current period', async () => {
    const warnings = await (await create(`${OPTIONS} ${WITHOUT_QUOTAS}`)).run(`${POLICY} --quotas on`);
    expect(warnings).toContain('discards the current period');
  });

  it('gets the cap on presence of a new fleet with quotas', async () => {
    const fleet = await create(`${OPTIONS} ${WITHOUT_QUOTAS}`);
    const before = fleet.readPairs();
    await fleet.run(`${POLICY} --quotas on --max-scores-per-pair 250 --carry on`);
    expect(fleet.readPairs()).toEqual((await create(OPTIONS)).readPairs());
    expect(fleet.readPairs()?.minimum).not.toEqual(before?.minimum);
  });
});

describe('the limits of a new local node', () => {
  it.each([
    [3, 0.5],
    [84, 0.5],
    [84, 0.2],
  ])('leave %d pairs their places and the cap at epsilon %d', async (models, epsilon) => {
    const pairs = (await create(`--owners several --models ${listModels(models)} --epsilon ${epsilon}`)).readPairs();
    const quota = findPairQuota(pairs, chooseLocalLimits(pairs));
    expect(quota?.places).toBeGreaterThanOrEqual(1000);
    expect(quota?.requests).toBeGreaterThanOrEqual(pairs?.minimum?.requests ?? Infinity);
  });

  it('do not grow without quotas', async () => {
    const pairs = (await create(`--owners one --quotas off --models ${listModels(84)}`)).readPairs();
    expect(chooseLocalLimits(pairs)).toEqual({ maxRequestsPerRound: 10_000, maxObservations: 40_000 });
  });
});
