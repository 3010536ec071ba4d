/** Checks that a fleet raises no alert in a month in which its coordinator lengthens the period to collect requests. */
import { needsLinux, needsProgram } from '@secagg/test-support/platform';
import { HealthyMonth } from './support/healthy-month';

jest.setTimeout(1_800_000);

const DAY_S = 86_400;

needsProgram(needsLinux(describe, 'systemd'), 'promtool')('a quiet fleet', () => {
  let month: HealthyMonth;

  beforeEach(() => {
    month = new HealthyMonth();
  });
  afterEach(() => month.fleet.close());

  it('raises no alert if the default schedule grows to four days', async () => {
    await month.create('');
    // The noise hides six hours of this traffic, so the coordinator would report that no gateway is connected.
    await month.run([75, 75, 75, 75, 75], 40);
    expect(month.periodHours).toContain(96);
    await month.fleet.recording.expectAlerts([]);
  });

  // The busy gateway makes the coordinator try four days, which are too short for the others.
  it('raises no alert with the longest period and one busy gateway', async () => {
    await month.create(`--every-s ${2 * DAY_S}`);
    await month.run([700, 36, 36, 36, 36]);
    expect(month.periodHours).toContain(144);
    await month.fleet.recording.expectAlerts([]);
  });
});
