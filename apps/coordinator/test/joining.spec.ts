/** Tests what the coordinator logs while a new fleet lacks nodes. */
import { JOINING_MS } from '@secagg/host/logs';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

it('warns about missing nodes only after the joining period', async () => {
  const fleet = new CoordinatorFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  // Revoke the only committee candidate.
  fleet.sign([3]);
  fleet.writeDocuments();
  let log = '';
  const logger = pino({}, { write: (line: string) => void (log += line) });
  const running = await TestCoordinator.start(fleet, fleet.config(), { logger });
  const warnings = ['too_few_candidates', 'a round needs 2 routers'];
  try {
    expect(log).toContain('waiting for nodes to join');
    for (const warning of warnings) expect(log).not.toContain(warning);
    expect((await fetch(`${running.origin}/readyz`)).status).toBe(503);
    const now = performance.now.bind(performance);
    jest.spyOn(performance, 'now').mockImplementation(() => now() + JOINING_MS);
    await until(() => warnings.every((warning) => log.includes(warning)));
  } finally {
    jest.restoreAllMocks();
    await running.stop();
  }
});

it('logs a journal event with a message and its fields', async () => {
  const fleet = new CoordinatorFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  fleet.writeDocuments();
  const running = await TestCoordinator.start(fleet, fleet.config());
  try {
    const findEvent = () => running.log.find(({ event }) => event === 'epoch-started');
    await until(() => findEvent() !== undefined);
    expect(findEvent()).toMatchObject({ msg: 'epoch setup started', epoch: 1 });
  } finally {
    await running.stop();
  }
});
