/** Checks that a month of normal operation, in which the maintainer renews every document, raises no alert. */
import { needsLinux, needsProgram } from '@secagg/test-support/platform';
import { HealthyMonth } from './support/healthy-month';

jest.setTimeout(1_800_000);

needsProgram(needsLinux(describe, 'systemd'), 'promtool')('a healthy fleet whose certificates live six days', () => {
  let month: HealthyMonth;

  beforeAll(async () => {
    month = new HealthyMonth();
    await month.create(`--every-s ${2 * 86_400}`);
    await month.fleet.operate('fleet renew --days 6');
    await month.run([500, 500, 500, 500, 500]);
  });
  afterAll(() => month.fleet.close());

  it('has renewed its documents and rotated its backups', () => {
    const renewed = ['policy', 'coordinator', ...month.fleet.ids].map((name) => `renewed ${name}`);
    expect([...month.events]).toEqual(expect.arrayContaining([...renewed, 'signed freshness']));
    expect(month.machine.list()).toHaveLength(7);
  });

  it('raises no alert', () => month.fleet.recording.expectAlerts([]));
});
