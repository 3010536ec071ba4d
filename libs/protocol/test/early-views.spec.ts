/** A member can check contributions before their round closes. */
import { type MemberIndex } from '@secagg/schema';
import { type MemberView, memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { EarlyViews, openViews, viewChecker } from '../src/core/member/check-views';
import { catchCode, quietFleet, Scenario } from './support/scenario';

const fleet = quietFleet(4, 2, 6);
const scenario = new Scenario(fleet);
const { coordinator, members, routers } = fleet;
const member = 1 as MemberIndex;
const { verified } = scenario.round;
const kemSecret = members[member].state.seats.get(verified.config.epoch)?.secrets?.kemSecret as Uint8Array;
const read = (bytes: Uint8Array): MemberView[] => memberViewsMessage.decode(bytes).views;

scenario.contribute(routers.slice(0, 4));
const arrived = read(coordinator.arrivals(scenario.key, member, 0));
const checkEarly = (early: EarlyViews, views = arrived) => {
  const check = viewChecker(verified, member, kemSecret);
  return views.map((entry) => {
    const checked = check(entry);
    early.add(entry, checked);
    return checked.seeds;
  });
};
scenario.contribute(routers.slice(4));
const later = read(coordinator.arrivals(scenario.key, member, 4));
coordinator.tick(scenario.closeMs);
const views = read(coordinator.views(scenario.key, member));
const isErased = (seeds: ReturnType<typeof checkEarly>[number]) =>
  [...(seeds?.values() ?? [])].every((seed) => seed.every((byte) => byte === 0));

it('serves arrivals in order until the round closes', () => {
  expect([arrived.length, later.length, views.length]).toEqual([4, 2, 6]);
  expect(catchCode(() => coordinator.arrivals(scenario.key, member, 0))).toBe('stale_round');
});

it('reuses early results, which match checking everything after the close', () => {
  const early = new EarlyViews();
  const before = checkEarly(early);
  const opened = openViews(verified, member, kemSecret, views, early);
  expect(opened).toEqual(openViews(verified, member, kemSecret, views));
  expect(before.every((seeds) => opened.seeds.includes(seeds))).toBe(true);
});

it('discards and wipes early results if the closed list differs', () => {
  const early = new EarlyViews();
  const seeds = checkEarly(early);
  const [first, ...rest] = views;
  const signature = first.header.signature.map((byte, i) => (i === 0 ? byte ^ 1 : byte));
  const forged = { ...first, header: { ...first.header, signature } };
  expect(catchCode(() => openViews(verified, member, kemSecret, [forged, ...rest], early))).toBe('bad_signature');
  expect(seeds.every(isErased)).toBe(true);

  const altered = new EarlyViews();
  checkEarly(altered);
  const box = { ...first.box, ciphertext: first.box.ciphertext.map((byte) => byte ^ 1) };
  expect(catchCode(() => openViews(verified, member, kemSecret, [{ ...first, box }, ...rest], altered))).toBe(
    'wrong_digest',
  );
  // Seeds added after the cache was wiped are wiped immediately.
  expect(checkEarly(altered).every(isErased)).toBe(true);
});

it('caches only one contribution per router', () => {
  const early = new EarlyViews();
  checkEarly(early);
  const again = viewChecker(verified, member, kemSecret)(arrived[0]);
  expect(catchCode(() => early.add(arrived[0], again))).toBe('duplicate');
  expect(isErased(again.seeds)).toBe(true);
});

it('rejects a duplicate router before opening any box', () => {
  const [first] = views;
  const broken = { ...first, box: { ...first.box, ciphertext: new Uint8Array(3) } };
  expect(catchCode(() => openViews(verified, member, kemSecret, [broken, first]))).toBe('duplicate');
});
