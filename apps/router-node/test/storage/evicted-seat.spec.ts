/** Tests that a member wipes a round's seeds if it abandons the round's seat for newer seats. */
import { type OpenedViews } from '@secagg/protocol/internal/core/member/check-views';
import { type Work } from '@secagg/schema';
import { seatMessage } from '@secagg/schema/internal/messages/epoch';
import { type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { isWiped } from '@secagg/test-support/memory';
import { plan } from '../../../../libs/protocol/test/support/scenario';
import { OpenedRounds } from '../../src/committee/opened-rounds';
import { GRACE_MS, SlowMember } from '../support/slow-member';

/** A member retains this many seats without a certificate. */
const MAX_UNCERTIFIED_SEATS = 16;

let member: SlowMember;
/** Changes the work that the coordinator sends to the member under test. */
let rewrite: (work: Work) => Work;

beforeEach(async () => {
  member = await SlowMember.start();
  rewrite = (work) => work;
  const { coordinator, routers } = member.fleet;
  const readWork = coordinator.work.bind(coordinator);
  jest.spyOn(coordinator, 'work').mockImplementation((id, ...rest) => {
    const body = readWork(id, ...rest);
    return id === routers[0].identity.id ? workMessage.encode(rewrite(workMessage.decode(body))) : body;
  });
});
afterEach(async () => {
  jest.restoreAllMocks();
  await member.stop();
});

/** Withholds the second epoch's certificate until it has expired, and then repeats the request for a report. */
async function openUncertifiedRound(): Promise<{ opened: OpenedViews; work: Work }> {
  const { coordinator, routers } = member.fleet;
  const open = jest.spyOn(OpenedRounds.prototype, 'open');
  rewrite = ({ items }) => ({ items: items.filter((item) => !('round' in item)), epoch_certificates: [] });
  await member.startEpoch();
  const endMs = coordinator.state.epoch!.body.not_after_ms;
  jest.setSystemTime(endMs - plan.durationMs);
  const { round } = member.startRound();
  await member.until(() => round.phase === 'checking');
  rewrite = (current) => current;
  const work = workMessage.decode(coordinator.work(routers[0].identity.id, Date.now(), true));
  jest.setSystemTime(endMs + 1000);
  rewrite = () => work;
  await member.until(() => member.list('report').length > 0);
  return { opened: await open.mock.results[0].value, work };
}

function createSeatRequests(): WorkItem[] {
  const { seat } = member.store.journal.state.seats.get(2)!;
  const { policy_version, roster_version, threshold, sealing_suite } = seatMessage.decode(seat.body);
  const terms = { policy_version, roster_version, threshold, sealing_suite, not_after_ms: Date.now() + HOUR_MS };
  return Array.from({ length: MAX_UNCERTIFIED_SEATS }, (_, i) => ({ kind: 'seat', ...terms, epoch: (3 + i) as never }));
}

describe('when newer seats displace the seat of an opened round', () => {
  it('wipes the seeds although the coordinator still requests the report', async () => {
    const { opened, work } = await openUncertifiedRound();
    const seeds = opened.seeds.flatMap((pieces) => [...pieces!.values()]);
    expect(seeds.some(isWiped)).toBe(false);
    const items = [...createSeatRequests(), ...work.items];
    rewrite = () => ({ ...work, items });
    await member.until(() => !member.store.journal.state.seats.has(2));
    await member.advance(2 * GRACE_MS);
    expect(seeds.every(isWiped)).toBe(true);
  });
});
