/** Injects a few locks and failed commits into the smallest fleet. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { matrixOrders } from '../src/kills/order';
import { parseCommandLine } from '../src/options';
import { createReport } from '../src/report';
import { runFleet } from '../src/run-fleet';
import { findScripts } from './run-crash-test';

jest.setTimeout(900_000);

it('loses no acknowledged data after locks and failed commits', async () => {
  const ignore = (): void => undefined;
  const report = createReport('locks');
  await runFleet({
    kind: 'exact',
    routers: 4,
    storeFaults: 4,
    orders: matrixOrders([], ignore),
    command: parseCommandLine([]),
    seed: report.seed,
    folder: mkdtempSync(join(tmpdir(), 'secagg-store-faults-')),
    scripts: findScripts(),
    report,
    onKill: ignore,
    logProgress: ignore,
  });
  expect(report.problems).toEqual([]);
  expect(Object.keys(report.store_faults)).toHaveLength(4);
  expect(report.outcomes.published).toBeGreaterThan(0);
});
