/** Runs a plan of traffic and faults, and applies the oracle to every node before and after each round. */
import { setTimeout as pause } from 'node:timers/promises';
import { type Counts } from '@secagg/sandbox/report';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type Stage } from '../stage';
import { type FaultKind, isNodeFault, NODE_FAULTS, type Repair } from './long-faults';
import { checkStatus, type Situation } from './oracle';
import { type Member, PERIOD_MS, StatusFleet } from './status-fleet';
import { deriveTruth } from './truth';

export interface PeriodPlan {
  /** The fault of each node, by index. A fault continues if the next period repeats it. */
  readonly faults?: Readonly<Partial<Record<number, FaultKind>>>;
  /** The index of a node that restarts in the middle of the period. */
  readonly restart?: number;
  /** The number of rounds that abort before one is published. */
  readonly aborts?: number;
}

export interface Plan {
  readonly nodes: number;
  /** The days from Monday at midnight until the fleet starts. */
  readonly startDay?: number;
  readonly periods: readonly PeriodPlan[];
  /** Changes the requests per model that a gateway reports twice in each period, and after each aborted round. */
  readonly adjustTraffic?: (usual: Counts, context: { node: number; period: number; nowMs: number }) => Counts;
}

/** The time within which a status must reflect a round, a fault or a repair. */
const GRACE_MS = 40_000;
/** A node that contributed to a round is already waiting for its outcome. */
const PROMPT_GRACE_MS = 5000;
/** A node retries a lost contribution for a minute past the deadline, and its last attempt takes up to 35 s. */
const UPLOAD_GRACE_MS = 100_000;
/** A round can also abort because the coordinator still expects a node that has failed. */
const MAX_UNPLANNED_ABORTS = 2;
const NEW_NAME = 'vendor-model-2';

export class PlanRunner {
  readonly fleet: StatusFleet;
  private readonly draw: UnsafeDraw;
  private readonly active = new Map<Member, { readonly kind: FaultKind; readonly repair?: Repair }>();
  private readonly recentFaults = new Map<Member, Set<FaultKind>>();

  constructor(
    private readonly stage: Stage,
    private readonly plan: Plan,
  ) {
    this.fleet = new StatusFleet(stage, plan.nodes, (plan.startDay ?? 0) * DAY_MS);
    this.draw = new UnsafeDraw(`${stage.seed}/traffic`);
  }

  /** Stops after the first period with a failed check, because later checks would repeat the failure. */
  async run(): Promise<void> {
    await this.fleet.start();
    for (const period of this.plan.periods.keys()) {
      await this.runPeriod(period);
      if (this.stage.problems.length > 0) return;
    }
  }

  private async runPeriod(period: number): Promise<void> {
    const { fleet, plan } = this;
    const { faults = {}, restart, aborts = 0 } = plan.periods[period];
    this.stage.logProgress(`period ${period} has the plan ${JSON.stringify(plan.periods[period])}`);
    await fleet.renewStatement();
    await this.startFaults(faults, (kind) => !isNodeFault(kind));
    fleet.skip(PERIOD_MS / 3);
    await this.sendTraffic(period);
    // A node fails in the middle of a period, so that it has requests to lose.
    fleet.skip(PERIOD_MS / 6);
    await this.startFaults(faults, isNodeFault);
    if (restart !== undefined) await fleet.restartNode(fleet.members[restart]);
    fleet.skip(PERIOD_MS / 3);
    await this.sendTraffic(period);
    // Check failed writes immediately, because a node exits as soon as it cannot write its journal either.
    const failing = fleet.members.filter(({ rejectedBatches }) => rejectedBatches > 0);
    if (failing.length > 0) await this.checkNodes('after rejecting reports', 0, failing);
    await this.checkNodes(`before round ${fleet.latestRound + 1}`);
    if (this.stage.problems.length > 0) return;
    await this.runRounds(period, aborts);
    if (fleet.abortedRounds === 0) await this.repairFaults(plan.periods.at(period + 1)?.faults ?? {});
  }

  private async startFaults(faults: PeriodPlan['faults'], isSelected: (kind: FaultKind) => boolean): Promise<void> {
    for (const [index, member] of this.fleet.members.entries()) {
      const kind = faults?.[index];
      if (!kind || !isSelected(kind) || this.active.has(member)) continue;
      const repair = isNodeFault(kind) ? await NODE_FAULTS[kind](this.fleet, member) : undefined;
      this.active.set(member, { kind, repair });
      this.recentFaults.set(member, new Set(this.recentFaults.get(member)).add(kind));
    }
  }

  private async repairFaults(continuing: PeriodPlan['faults']): Promise<void> {
    const { members, latestRound } = this.fleet;
    const ending = [...this.active].filter(([member, { kind }]) => continuing?.[members.indexOf(member)] !== kind);
    for (const [member, { repair }] of ending) {
      await repair?.();
      this.active.delete(member);
    }
    if (ending.length > 0) await this.checkNodes(`after the repairs that followed round ${latestRound}`, GRACE_MS);
  }

  private async sendTraffic(period: number): Promise<void> {
    const { fleet, draw, plan } = this;
    for (const [node, member] of fleet.members.entries()) {
      const fault = this.active.get(member)?.kind;
      if (fault === 'silent-gateway') continue;
      const usual = {
        [fault === 'renamed-model' ? NEW_NAME : 'popular']: 210 + draw.below(60),
        rare: 1 + draw.below(10),
        private: 1 + draw.below(30),
      };
      await fleet.report(member, plan.adjustTraffic?.(usual, { node, period, nowMs: fleet.nowMs }) ?? usual);
    }
  }

  /** Runs rounds until one is published. The network loses half of the contributions to the first `aborts` rounds. */
  private async runRounds(period: number, aborts: number): Promise<void> {
    const { fleet, stage } = this;
    const from = fleet.members.slice(fleet.members.length / 2).map(({ id }) => id);
    const deliver = stage.lose({ messages: ['POST contributions'], from, when: () => fleet.abortedRounds < aborts });
    do {
      if (fleet.abortedRounds > aborts + MAX_UNPLANNED_ABORTS) throw new Error('the fleet has stopped publishing');
      if (fleet.abortedRounds > 0) await this.sendTraffic(period);
      await fleet.finishNextRound();
      const participants = fleet.abortedRounds === 0 ? fleet.history.rounds.at(-1)?.participants : [];
      for (const member of fleet.members) {
        if (participants?.includes(member.id)) this.recentFaults.delete(member);
        // A node whose disk is full can exit during a round, and then forgets its failed writes.
        member.rejectedBatches = 0;
        // Restarting that node every second would take much of the simulation's time.
        if (member.machine.url === undefined) await member.machine.kill();
      }
      await this.checkNodes(`after round ${fleet.latestRound}`);
    } while (fleet.abortedRounds > 0 && stage.problems.length === 0);
    deliver();
  }

  private async checkNodes(when: string, graceMs = this.getGraceMs(), members = this.fleet.members): Promise<void> {
    const { fleet, stage } = this;
    await pause(graceMs);
    for (const member of members) {
      const status = await fleet.readStatus(member);
      const situation = this.describe(member);
      if (!status) {
        if (situation.fault !== 'downtime' && situation.fault !== 'full-disk')
          stage.fail(`${member.id} is down ${when}`);
        continue;
      }
      const reasons = status.due?.map(({ reason, severity }) => `${reason} (${severity})`);
      stage.logProgress(`${member.id} ${when}: ${reasons?.join(', ')}`);
      for (const problem of checkStatus(status, situation)) stage.fail(`${member.id} ${when}: ${problem}`);
    }
  }

  private getGraceMs(): number {
    const hasLostUpload = [...this.active.values()].some(({ kind }) => kind === 'lost-upload');
    if (hasLostUpload || this.fleet.abortedRounds > 0) return UPLOAD_GRACE_MS;
    return this.recentFaults.size > 0 ? GRACE_MS : PROMPT_GRACE_MS;
  }

  private describe(member: Member): Situation {
    const { history, nowMs, abortedRounds } = this.fleet;
    const { batches } = member.history;
    const mainBatches = batches.filter(({ model }) => model === 'popular' || model === NEW_NAME);
    return {
      truth: deriveTruth(history, member.id, member.history),
      fault: this.active.get(member)?.kind,
      recentFaults: this.recentFaults.get(member) ?? new Set(),
      rejectedBatches: member.rejectedBatches,
      isRenamed: mainBatches.at(-1)?.model === NEW_NAME,
      silentPeriods: (nowMs - (batches.at(-1)?.atMs ?? nowMs)) / PERIOD_MS,
      abortedRounds,
    };
  }
}
