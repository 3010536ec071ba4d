/** A restored coordinator rejects the operator requests whose nonces it has lost, whatever its clock showed then. */
import { type Signed } from '@secagg/schema';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { openSqlite } from '../src/store/sqlite';
import { CoordinatorFleet } from './support/fleet';
import { operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const TOLERANCE_MS = 10 * MINUTE_MS;
const [readDate, readMonotonic] = [Date.now.bind(Date), performance.now.bind(performance)];

let fleet: CoordinatorFleet;
let running: TestCoordinator;
let lostRequest: Signed;
let passedMs = 0;
let errorMs: number;

async function start(): Promise<void> {
  running = await TestCoordinator.start(fleet, fleet.config({ autoEpochs: false }), {
    now: () => Date.now() + errorMs,
  });
}
const sign = (): Signed => operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }, Date.now());
const send = (request: Signed): Promise<unknown> => running.client.startEpoch(request);

beforeEach(async () => {
  jest.spyOn(Date, 'now').mockImplementation(() => readDate() + passedMs);
  jest.spyOn(performance, 'now').mockImplementation(() => readMonotonic() + passedMs);
  errorMs = 0;
  const fleetPolicy = { clock_tolerance_ms: TOLERANCE_MS };
  fleet = new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 }, fleetPolicy });
  await start();
  await running.stop();
  const { db } = await openSqlite(fleet.at('data/coordinator.db'));
  await db.insertInto('backup_mark').values({ id: 1, made_at_ms: Date.now() }).execute();
  await db.destroy();
  lostRequest = sign();
  errorMs = 3 * DAY_MS;
  await start();
});
afterEach(async () => {
  await running.stop();
  jest.restoreAllMocks();
});

describe.each(['with', 'without'])('when a fast clock is corrected %s a restart', (restart) => {
  beforeEach(async () => {
    errorMs = 0;
    if (restart === 'without') return;
    await running.stop();
    await start();
  });

  it('rejects a request from before the restore', async () => {
    await expect(send(lostRequest)).rejects.toThrow('may be a replay');
  });

  it('accepts a new request once, after the clock tolerance', async () => {
    passedMs += TOLERANCE_MS + MINUTE_MS;
    const request = sign();
    await send(request);
    await expect(send(request)).rejects.toMatchObject({ code: 'duplicate' });
  });
});
