/** Collects what the status reports about the names and tracers in reports. It never affects a stored row. */
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { UnknownNames } from '@secagg/gateway-formats/unknown-names';
import { HookVersions } from './hook-versions';
import { MisnamedModels } from './name-warnings';
import { SplitOutcomes } from './split-outcomes';
import { TracerProblems } from './tracer-problems';

export class ReportDiagnostics {
  readonly unknownNames = new UnknownNames();
  readonly misnamed = new MisnamedModels();
  readonly tracers = new TracerProblems();
  readonly splitOutcomes = new SplitOutcomes();
  readonly hooks = new HookVersions();

  /** Records any report of a call, even a duplicate. */
  addReport(row: ReportedRow, nowMs: number): void {
    const isSpan = row.hasUntestedTracer !== undefined;
    if (isSpan) this.tracers.addCallSpan(row, nowMs);
  }

  /**
   * Records the first report of a request.
   * @param matcher undefined unless the policy signs pairs
   */
  addRequest(row: ReportedRow, matcher: PairMatcher | undefined, nowMs: number): void {
    this.unknownNames.add(row);
    this.tracers.addCall(row, nowMs);
    this.misnamed.note(row, matcher, nowMs);
    this.splitOutcomes.add(row, nowMs);
  }

  /** Returns a function that restores the present state, for use after a rollback. */
  save(): () => void {
    const parts = [this.unknownNames.save(), this.misnamed.save(), this.tracers.save()];
    return () => parts.forEach((restore) => restore());
  }
}
