import { checkResults, ResultSchedule, type ScheduleFacts } from './result-schedule';

const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 1);
const at = (hours: number): number => START_MS + hours * HOUR_MS;
let schedule: ResultSchedule;

const describeAt = (hours: number, changes: Partial<ScheduleFacts> = {}) =>
  schedule.describe({
    periodMs: 6 * HOUR_MS,
    joinedAtMs: at(-100),
    served: { round: 3, timeMs: at(0) },
    verifiedAtMs: at(0),
    verifiedRound: 3,
    nowMs: at(hours),
    ...changes,
  });

/** Returns the first full hour at which the result is overdue, within 100 days. */
const findOverdueHour = (changes: Partial<ScheduleFacts> = {}): number | undefined =>
  Array.from({ length: 2400 }, (_, hour) => hour).find((hour) => describeAt(hour, changes).is_overdue);

const FACTS = { periodMs: 6 * HOUR_MS, verifiedRound: 3 };

const defer = (reason: string, untilHours: number, seenHours = 1, latest = { round: 3, phase: 'published' }): void =>
  schedule.recordHint(
    { ...latest, next: { at_ms: at(untilHours), put_off: { reason, detail: '', intervals: 1 } } },
    at(seenHours),
    FACTS,
  );

beforeEach(() => {
  schedule = new ResultSchedule();
});

it('states the last result and the next round', () => {
  schedule.recordHint({ round: 3, phase: 'published', next: { at_ms: at(6) } }, at(1));
  expect(describeAt(3).summary).toBe(
    'The last result is from round 3, at 2026-01-01 00:00 UTC (3 hours ago). The next round is due at 2026-01-01 06:00 UTC.',
  );
});

describe('after a restart during an outage', () => {
  it.each([3, 31])('does not guess the time of the next round at hour %i', (hours) =>
    expect(describeAt(hours)).toMatchObject({ next_at: null, summary: expect.stringMatching(/unknown\.$/) as string }),
  );
});

it('reports a problem after five periods', () => {
  expect(checkResults({ results: describeAt(30) })).toEqual([]);
  expect(checkResults({ results: describeAt(30.1) })).toMatchObject([{ reason: 'result_overdue', severity: 'broken' }]);
});

it('counts from the latest round, even if it was empty', () => {
  expect(findOverdueHour({ verifiedAtMs: at(24) })).toBe(55);
  expect(describeAt(25, { verifiedAtMs: at(24) }).summary).toContain('Later rounds had too few requests.');
});

it('lets a round outlast a short period', () => {
  expect(describeAt(0.5, { periodMs: 10_000 }).is_overdue).toBe(false);
  expect(describeAt(0.6, { periodMs: 10_000 }).is_overdue).toBe(true);
});

describe('after a result, until the next poll of the schedule', () => {
  it.each([0.001, 3])('ignores that the same round was expected at hour %d', (hours) => {
    schedule.recordHint({ round: 2, phase: 'published', next: { at_ms: at(hours) } }, at(-1));
    expect(describeAt(0.01).next_at).toBeNull();
  });
});

describe('before the first result', () => {
  const none = { served: undefined, verifiedAtMs: undefined };

  it('counts from the time that the node joined', () =>
    expect(findOverdueHour({ ...none, joinedAtMs: at(10) })).toBe(41));

  it('expects nothing until the node is admitted', () =>
    expect(findOverdueHour({ ...none, joinedAtMs: undefined })).toBeUndefined());

  it('names the command that shows earlier results', () =>
    expect(describeAt(1, none).summary).toContain('`secagg round result`'));
});

describe('in a manual fleet', () => {
  it('is never overdue without periods', () => expect(findOverdueHour({ periodMs: undefined })).toBeUndefined());

  it('is never overdue with periods, until a schedule starts', () => {
    schedule.recordHint({ manual: true }, at(1));
    expect(findOverdueHour()).toBeUndefined();
    schedule.recordHint({}, at(2));
    expect(findOverdueHour()).toBe(31);
  });

  it("reveals when only the coordinator's claim prevents the alert", () => {
    schedule.recordHint({ manual: true }, at(1));
    expect(describeAt(30).summary).toMatch(/The coordinator reports that its operator starts each round\.$/);
    expect(describeAt(31).summary).toMatch(/If your fleet should run on a schedule, its result is overdue\.$/);
  });
});

describe('if the coordinator reports a deferral', () => {
  it.each([
    ['budget', 107],
    ['all_withheld', 107],
    ['low_traffic', 107],
    ['too_few_routers', 31],
    ['no_decision', 31],
    ['constructor', 31],
  ])('for the reason %s, is overdue at hour %i', (reason, hour) => {
    defer(reason, 100);
    expect(findOverdueHour()).toBe(hour);
  });

  it('waits for the deferred round to finish', () => {
    defer('budget', 100);
    schedule.recordHint({ next: { at_ms: at(106) } }, at(100));
    expect(findOverdueHour()).toBe(107);
  });

  describe.each(['budget', 'low_traffic'])('for the reason %s', (reason) => {
    it.each([
      ['has not finished', 'collecting'],
      ['it cannot verify', 'published'],
    ])('does not wait longer after a round that %s', (_, phase) => {
      defer(reason, 24);
      defer(reason, 48, 24, { round: 4, phase });
      expect(findOverdueHour()).toBe(31);
    });
  });

  it('forgets it after the next verified round', () => {
    defer('budget', 100);
    expect(findOverdueHour({ verifiedAtMs: at(2) })).toBe(33);
  });

  it('waits for at most 30 days', () => {
    defer('budget', 2000);
    expect(findOverdueHour()).toBe(727);
  });

  it.each([Number.MAX_SAFE_INTEGER, -Number.MAX_SAFE_INTEGER])('ignores the impossible time %i', (atMs) => {
    const next = { at_ms: atMs, put_off: { reason: 'budget', detail: '', intervals: 1 } };
    schedule.recordHint({ round: 3, phase: 'published', next }, at(1), FACTS);
    expect(describeAt(31)).toMatchObject({ is_overdue: true, next_at: null });
  });
});

describe('if the fleet lengthens its period to a day', () => {
  const check = (retentionHours: number) =>
    schedule.checkRetention({ periodMs: 6 * HOUR_MS, verifiedAtMs: at(0) } as ScheduleFacts, retentionHours);

  beforeEach(() => defer('low_traffic', 24));

  it('warns about a retention that is too short', () => {
    expect(check(24)).toMatchObject([
      { reason: 'retention_below_period', remedies: [{ text: expect.stringContaining('48') }] },
    ]);
    expect([check(48), check(168)]).toEqual([[], []]);
  });

  it('does not add the next period while a round is in progress', () => {
    defer('low_traffic', 48, 24, { round: 4, phase: 'collecting' });
    expect(check(48)).toEqual([]);
  });

  it('stops warning once the regular schedule resumes', () => {
    schedule.recordHint({ next: { at_ms: at(30) } }, at(24));
    expect(check(24)).toEqual([]);
  });
});

describe('with daily rounds and a signed period of six hours', () => {
  const facts = { ...FACTS, verifiedAtMs: at(0) } as ScheduleFacts;
  const announce = (nextHours: number, seenHours: number): void =>
    schedule.recordHint({ round: 3, phase: 'published', next: { at_ms: at(nextHours) } }, at(seenHours), facts);

  it.each([1, 23])('warns about a retention of 12 hours after a hint at hour %d', (hours) => {
    announce(24, hours);
    expect(schedule.checkRetention(facts, 12)).toMatchObject([
      { reason: 'retention_below_period', remedies: [{ text: expect.stringContaining('48') }] },
    ]);
    expect(schedule.checkRetention(facts, 48)).toEqual([]);
  });

  it('states when the missing round was due', () => {
    announce(24, 1);
    expect(describeAt(30).is_overdue).toBe(false);
    expect(describeAt(31)).toMatchObject({ is_overdue: true, next_at: new Date(at(24)).toISOString() });
  });

  it('expects a day after a result that precedes its hint', () => {
    announce(24, 1);
    expect(describeAt(24.1, { verifiedAtMs: at(24), verifiedRound: 4 }).next_at).toBe(new Date(at(48)).toISOString());
  });

  it('does not mistake a late round for a longer interval', () => {
    announce(24, 1);
    announce(60, 58);
    expect(schedule.checkRetention(facts, 48)).toEqual([]);
  });
});

describe("if the coordinator's interval is much longer than the period", () => {
  const announce = (round: number, nextHours: number, seenHours: number, verifiedRound?: number): void =>
    schedule.recordHint({ round, phase: 'published', next: { at_ms: at(nextHours) } }, at(seenHours), {
      periodMs: 6 * HOUR_MS,
      verifiedRound,
    });

  it('waits for the scheduled round', () => {
    announce(3, 48, 1, 3);
    expect(findOverdueHour()).toBe(55);
    expect(describeAt(40).summary).toMatch(/The next round is due at 2026-01-03 00:00 UTC\.$/);
  });

  it('waits for one round if the node has no result', () => {
    announce(3, 48, 1);
    announce(4, 96, 49);
    expect(findOverdueHour({ served: undefined, verifiedAtMs: undefined, joinedAtMs: at(0) })).toBe(55);
  });

  it('does not wait longer after a round that it cannot verify', () => {
    announce(4, 96, 49, 3);
    expect(findOverdueHour()).toBe(31);
  });

  it('does not wait for a late round that keeps moving', () => {
    announce(3, 59, 53, 3);
    expect(findOverdueHour()).toBe(31);
  });
});

describe('before the first round', () => {
  const isNew = { joinedAtMs: at(0), served: undefined, verifiedAtMs: undefined, verifiedRound: undefined };

  it.each([
    ['follows a period that began hours earlier', 3, 0, 3],
    ['expects the coordinator to wait for a founder', 5.875, 0, 6],
    ['believes a later hint that the coordinator does not wait', 5.875, 1, 5.875],
    ['ignores an implausible hint', 1e15, 0, 6],
  ])('%s', (_, hintedHour, seenHour, expectedHour) => {
    schedule.recordFirstRound(at(hintedHour), at(seenHour));
    expect(describeAt(1, isNew).next_at).toBe(new Date(at(expectedHour)).toISOString());
  });
});

describe('the age at which a result is old', () => {
  const getMaxHours = (periodHours: number, verifiedHour = 0): number =>
    schedule.getMaxAgeMs({
      ...FACTS,
      periodMs: periodHours * HOUR_MS,
      joinedAtMs: at(-100),
      served: { round: 3, timeMs: at(0) },
      verifiedAtMs: at(verifiedHour),
      nowMs: at(80),
    }) / HOUR_MS;

  it.each([
    [6, 72],
    [96, 120],
    [144, 168],
  ])('follows a signed period of %i hours', (period, hours) => expect(getMaxHours(period)).toBe(hours));

  it.each([
    ['low_traffic', 24, 72],
    ['low_traffic', 96, 120],
    ['low_traffic', 2000, 168],
    ['too_few_routers', 96, 72],
  ])('judges a deferral for %s until hour %i', (reason, until, hours) => {
    defer(reason, until);
    expect(getMaxHours(6)).toBe(hours);
  });

  describe('after a verified round that opened no pair', () => {
    it.each([
      ['low_traffic', 96, 240, 264],
      ['low_traffic', 96, 2000, 264],
      ['low_traffic', 500, 644, 312],
      ['all_withheld', 96, 240, 168],
      ['budget', 96, 240, 168],
    ])('judges a deferral for %s from hour %i to %i', (reason, verified, until, hours) => {
      defer(reason, until, verified);
      expect(getMaxHours(6, verified)).toBe(hours);
    });
  });
});
