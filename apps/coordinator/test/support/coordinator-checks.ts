/**
 * The checks that follow every test of a spec that imports `TestCoordinator`. A test fails if a coordinator logged a
 * failure that its fleet does not plan, or if the journal of a coordinator in this process does not replay to its state.
 */
import { type LogLine } from '@secagg/fixtures/logged-process';
import { type Service } from '../../src/service';
import { type CoordinatorFleet } from './fleet';
import { findReplayDifference, UnreadableJournal } from './replay-check';

const logs: { readonly fleet: CoordinatorFleet; readonly lines: readonly LogLine[]; checked: number }[] = [];
const services = new Map<Service, CoordinatorFleet>();
/** The results of the replays since the last check. */
const replayProblems: string[] = [];

/** @param lines a coordinator's log, which may still grow */
export function watchLog(fleet: CoordinatorFleet, lines: readonly LogLine[]): void {
  logs.push({ fleet, lines, checked: 0 });
}

export function watchJournal(fleet: CoordinatorFleet, service: Service): void {
  services.set(service, fleet);
  const forget = (): void => void services.delete(service);
  service.closed.then(forget, forget);
}

/** Records any problem for the end of the test instead of throwing, so that the test's clean-up still runs. */
export async function checkReplay(service: Service): Promise<void> {
  const fleet = services.get(service);
  if (!fleet) return;
  try {
    const difference = await findReplayDifference(service.getJournal());
    if (difference) replayProblems.push(`the journal does not replay to the coordinator's state: ${difference}`);
  } catch (error) {
    if (error instanceof UnreadableJournal && fleet.hasPlannedOutage) return;
    replayProblems.push(`the journal cannot be replayed: ${String(error)}`);
  }
}

/** Runs both checks. Each problem is reported only once. */
export async function checkCoordinators(): Promise<void> {
  for (const service of services.keys()) await checkReplay(service);
  const problems = new Set(replayProblems.splice(0));
  for (const log of logs) {
    for (const line of log.lines.slice(log.checked)) {
      const problem = describeUnplanned(line, log.fleet);
      if (problem) problems.add(problem);
    }
    log.checked = log.lines.length;
  }
  if (problems.size > 0) throw new Error([...problems].join('\n'));
}

afterEach(checkCoordinators);
afterAll(checkCoordinators);

function describeUnplanned(line: LogLine, fleet: CoordinatorFleet): string | undefined {
  const isError = reportsError(line);
  if (!isError && !reportsOutage(line)) return undefined;
  const text = JSON.stringify({ ...line, time: undefined });
  if (fleet.plannedErrors.some((pattern) => pattern.test(text))) return undefined;
  if (isError) return `unplanned error (call fleet.planError if the test causes it): ${text}`;
  if (fleet.hasPlannedOutage) return undefined;
  return `unplanned database outage (call fleet.planOutage if the test causes it): ${text}`;
}

/** SQLite's errors have no message of their own in the log, so every logged exception counts. */
const reportsError = ({ msg, error }: LogLine): boolean =>
  msg === 'a database statement failed' || msg === 'a background task failed' || error !== undefined;

/** A locked SQLite database appears only in the coordinator's readiness. */
const reportsOutage = ({ msg, reasons }: LogLine): boolean =>
  msg === 'the database is unavailable' || (Array.isArray(reasons) && reasons.includes('store_unwritable'));
