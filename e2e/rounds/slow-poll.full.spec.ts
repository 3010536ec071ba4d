/** Tests the fixture itself: after a skip of the clock, the first period must suit every node. */
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

jest.setTimeout(120_000);

const SETTINGS = { SECAGG_POLL_WAIT_MS: '1000' };
/** By its third poll, a node has certainly polled a whole wait after the skip. */
const POLLS_OF_OTHERS = 3;

const fleet = new Fleet();
afterAll(() => fleet.close());

it('starts the first round only after the youngest node has polled again', async () => {
  const newest = fleet.ids[fleet.ids.length - 1];
  await fleet.initialise({ options: '--models m --tasks chat --every-s 3600' });
  await fleet.startCoordinator();
  await fleet.enrol();

  // After the skip, the youngest node stays between two polls while the others poll several times.
  const skippedMs = Date.now() + HOUR_MS;
  const polls = new Map<string | null, number>();
  const haveOthersPolled = (): boolean =>
    fleet.ids.slice(0, -1).every((id) => Number(polls.get(id)) >= POLLS_OF_OTHERS);
  const proxy = await TestProxy.start(async (request) => {
    const router = new URL(request.path, fleet.url).searchParams.get('router');
    if (Date.now() > skippedMs) {
      polls.set(router, (polls.get(router) ?? 0) + 1);
      if (router === newest) await eventually('the other nodes to poll', haveOthersPolled);
    }
    return forwardRequest(request, fleet.url);
  });
  fleet.services.onClose(() => proxy.stop());
  for (const id of fleet.ids) await fleet.startNode(id, { ...SETTINGS, SECAGG_COORDINATOR_URL: proxy.origin });
  await fleet.waitForNodes();

  const { config } = await fleet.startRound();
  expect(config.start_ms).toBe(Date.parse(String((await fleet.status(newest)).periods?.mark)));
});
