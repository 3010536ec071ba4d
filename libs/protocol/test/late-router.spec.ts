import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { quietFleet, now, Scenario } from './support/scenario';

const MINUTE_MS = 60_000;

describe('when a round lasts ten minutes', () => {
  const fleet = quietFleet(4, 2, 4);
  const { announcement, epoch } = new Scenario(fleet, { durationMs: 10 * MINUTE_MS }).round.verified;
  const open = openRoundMessage.encode({ announcement, epoch_certificate: epoch.certificate });
  const joinAfter = (minutes: number) => () => fleet.routers[0].check(open, now + minutes * MINUTE_MS);

  it('tells a node that starts late to wait for the next round', () => {
    expect(joinAfter(5)).toThrow(/announced 300 s ago.* first 60 s.* joins the next round$/);
    expect(joinAfter(5)).not.toThrow(/clock/);
  });

  it.each([-5, 15])('blames the clock if the local time is off by %d minutes', (minutes) => {
    expect(joinAfter(minutes)).toThrow('too far from this clock');
  });
});
