import { BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type StoredUsage } from '@secagg/routing';
import { SpendingCeiling } from '@secagg/routing/internal/cost/ceiling';
import { pino } from 'pino';
import { UsageService } from './usage-service';

const HOUR_MS = 3_600_000;

describe("the spending ceiling's debt", () => {
  let hours: Map<number, StoredUsage>;
  let nowMs: number;

  /** Starts a service from the stored totals, lets it act, and stops it. Returns the credit at the end. */
  async function runOnce(act: (usage: UsageService) => void): Promise<number> {
    const ceiling = new SpendingCeiling(2);
    const store = {
      loadUsage: async () => [...hours.values()],
      saveUsage: async (stored: readonly StoredUsage[]) => stored.forEach((entry) => hours.set(entry.hour, entry)),
    };
    const usage = new UsageService(store, () => nowMs, new BackgroundTasks(pino({ enabled: false })), ceiling);
    await usage.run(AbortSignal.abort());
    act(usage);
    await usage.run(AbortSignal.abort());
    return ceiling.credit;
  }
  const pay = (billedUsd: number) => (usage: UsageService) =>
    usage.addBill({ rankingId: 'r', model: 'm', kind: 'answer', isCompared: true, billedUsd, defaultUsd: 0 });

  beforeEach(async () => {
    [hours, nowMs] = [new Map(), Date.UTC(2026, 0, 1)];
    await runOnce(pay(100));
  });

  it('survives a restart after an hour with only scores', async () => {
    nowMs += HOUR_MS;
    await runOnce((usage) => usage.addScores(1));
    expect(await runOnce(pay(0))).toBe(-100);
  });

  it('expires even if the node restarts twice a day', async () => {
    const credits: number[] = [];
    for (let i = 0; i < 4; i++) {
      nowMs += 12 * HOUR_MS;
      credits.push(await runOnce(pay(0)));
    }
    expect(credits[0]).toBe(-100);
    expect(credits[3]).toBeCloseTo(0);
  });

  it('survives a restart if an older, larger debt has expired', async () => {
    nowMs += 48 * HOUR_MS;
    await runOnce(pay(10));
    expect(await runOnce(pay(0))).toBe(-10);
  });
});
