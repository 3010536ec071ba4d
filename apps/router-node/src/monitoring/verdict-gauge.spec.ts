import { VerdictGauge } from './verdict-gauge';

function createGauge() {
  const nodeWell = jest.fn();
  const buildStatus = jest.fn().mockResolvedValue({ due: [] });
  const now = jest.fn(() => 0);
  const metrics = { nodeWell, namesMismatched: jest.fn(), differencesFromFleet: jest.fn() };
  return { nodeWell, buildStatus, now, gauge: new VerdictGauge(metrics, now) };
}

it.each([
  ['note', true],
  ['due', false],
  ['broken', false],
])('follows the verdict for a problem of severity %s', async (severity, isWell) => {
  const { gauge, buildStatus, nodeWell } = createGauge();
  buildStatus.mockResolvedValue({ due: [{ severity }] });
  await gauge.refresh(buildStatus);
  expect(nodeWell.mock.calls).toEqual([[isWell]]);
});

it('builds one status for all scrapes within ten seconds', async () => {
  const { gauge, buildStatus, now } = createGauge();
  await Promise.all([gauge.refresh(buildStatus), gauge.refresh(buildStatus)]);
  now.mockReturnValue(9999);
  await gauge.refresh(buildStatus);
  expect(buildStatus).toHaveBeenCalledTimes(1);
});

it.each([10_000, -1])('builds another status after the clock has moved by %d ms', async (nowMs) => {
  const { gauge, buildStatus, now } = createGauge();
  await gauge.refresh(buildStatus);
  now.mockReturnValue(nowMs);
  await gauge.refresh(buildStatus);
  expect(buildStatus).toHaveBeenCalledTimes(2);
});

it('is not well if the status fails', async () => {
  const { gauge, buildStatus, nodeWell } = createGauge();
  buildStatus.mockRejectedValue(new Error('disk I/O error'));
  await gauge.refresh(buildStatus);
  expect(nodeWell.mock.calls).toEqual([[false]]);
});
