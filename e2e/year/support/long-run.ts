/** The tests that the short and the full version of the year have in common. */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Database } from './databases';
import { LongRunningFleet, NODES } from './long-running-fleet';
import { type StorageUsage } from './storage-usage';
import { expectResult, sendTraffic } from './traffic';

/** The longest whole step within both the lifetime of a freshness statement and a node's retention of observations. */
const STEP_DAYS = 6;
/** The retention of the recommended fleet's coordinator. */
const TRANSCRIPT_DAYS = 120;
const RECORD_DAYS = 366;
/** A round that is this close to its expiry may be either present or deleted. */
const EXPIRY_MARGIN_DAYS = 1 / 24;
/** The statuses and the storage are checked at most once a day. */
const MIN_SAMPLE_DAYS = 0.9;

export interface Sample {
  readonly day: number;
  /** The number of rounds so far. */
  readonly rounds: number;
  readonly services: Readonly<Record<string, StorageUsage>>;
}

export class LongRun {
  readonly fleet: LongRunningFleet;
  readonly samples: Sample[] = [];
  /** The day on which each round finished. */
  readonly roundDays: number[] = [];

  /** @param transcriptDays replaces the retention that `fleet init` has chosen */
  constructor(
    database: Database,
    private readonly transcriptDays?: number,
  ) {
    this.fleet = new LongRunningFleet(database);
  }

  start(): Promise<void> {
    return this.fleet.start(this.transcriptDays ? { transcriptRetentionMs: this.transcriptDays * DAY_MS } : {});
  }

  /** Runs the busiest schedule that the default period allows, which is four rounds a day. */
  async runSixHourRounds(untilDay: number): Promise<void> {
    const rounds = 4 * untilDay;
    while (this.roundDays.length < rounds) await this.runScheduledRound(1 / 4);
  }

  async runLongRounds(untilDay: number): Promise<void> {
    await this.fleet.scheduleEvery(STEP_DAYS * DAY_MS);
    while (this.fleet.day < untilDay) await this.runScheduledRound(STEP_DAYS);
  }

  /** Restores the coordinator from a backup, and expects its earlier rounds and a further one. */
  async restoreAndRunRound(): Promise<void> {
    const rounds = this.roundDays.length;
    await this.fleet.restoreCoordinator();
    await this.expectAuditable(rounds);
    const round = await this.runRound();
    // A restored coordinator skips the numbers that it could have used since the backup.
    expect(round).toBeGreaterThan(rounds + 1);
    await this.expectAuditable(round);
    await this.expectNoProblems();
    await this.expectRetention();
  }

  /** Waits until the coordinator has deleted exactly the rounds that have expired, and returns the storage usage. */
  async expectRetention(): Promise<Sample['services']> {
    const { fleet, roundDays } = this;
    const countYounger = (days: number): number => roundDays.filter((day) => fleet.day - day < days).length;
    const limits = Object.entries({
      transcripts: this.transcriptDays ?? TRANSCRIPT_DAYS,
      finished_rounds: RECORD_DAYS,
    });
    const isDeleted = async (): Promise<boolean> => {
      const { tables } = await fleet.measureCoordinator();
      return limits.every(([table, days]) => tables[table].rows <= countYounger(days + EXPIRY_MARGIN_DAYS));
    };
    if (!(await isDeleted())) await fleet.skipUntilClockIsTrusted();
    await fleet.waitFor('the deletion of expired rounds', isDeleted);
    const services = await fleet.measureStorage();
    for (const [table, days] of limits)
      expect(services.coordinator.tables[table].rows).toBeGreaterThanOrEqual(countYounger(days - EXPIRY_MARGIN_DAYS));
    return services;
  }

  private async runScheduledRound(intervalDays: number): Promise<void> {
    const { fleet, roundDays, samples } = this;
    const lastDay = roundDays.at(-1) ?? 0;
    expect(await this.runRound()).toBe(roundDays.length);
    expect(fleet.day - lastDay).toBeCloseTo(intervalDays, 1);
    if (fleet.day - (samples.at(-1)?.day ?? 0) < MIN_SAMPLE_DAYS) return;
    await this.expectNoProblems();
    samples.push({ day: fleet.day, rounds: roundDays.length, services: await this.expectRetention() });
  }

  private async runRound(): Promise<number> {
    const { fleet, roundDays } = this;
    const period = roundDays.length;
    const nodes = NODES.map((id) => fleet.getNode(id));
    await sendTraffic(nodes, period);
    const round = await fleet.runNextRound();
    roundDays.push(fleet.day);
    await expectResult(nodes[period % nodes.length], round, period);
    return round;
  }

  private async expectNoProblems(): Promise<void> {
    const { fleet } = this;
    const [overview, ...nodes] = await Promise.all([
      fleet.readOverview(),
      ...NODES.map((id) => fleet.getNode(id).status()),
    ]);
    // Requests that are in flight during two equal skips arrive equally late, as they would from a slow clock.
    const coordinator = { due: overview.due.filter(({ reason }) => reason !== 'clock_off') };
    for (const { due } of [coordinator, ...nodes]) {
      const problems = due?.filter(({ severity, reason }) => severity !== 'note' || reason === 'task_failing');
      expect({ day: fleet.day, problems }).toMatchObject({ problems: [] });
    }
  }

  /** Recomputes a round from the transcript that the coordinator serves. */
  private async expectAuditable(round: number): Promise<void> {
    const { signal } = await this.fleet.fleet.readResult(round);
    expect(signal).toMatchObject({ aggregation_round: round, participant_count: NODES.length });
  }
}
