/**
 * A coordinator abuses carried totals, to concentrate one router's traffic or to obtain a third attempt. Every attack
 * must fail against the product, and succeed once the checks of carrying are removed.
 *
 * In an attack's i-th period, each router reports 2^i requests for a model of its own. The pair stays closed, and the
 * bits of its exact count show which periods the router has sent, whatever the announcement claims.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { count } from '@secagg/sandbox/report';
import { type PartyId } from '@secagg/schema';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { type PeriodFleet, type PublishedCounts, ROUTERS } from '@secagg/testbed/periods/period-fleet';
import { type Stage } from '../stage';
import { PERIOD_MS, startFleet } from './start-fleet';
import { tampering } from './tampering';

const VICTIM = ROUTERS[5];
const OTHERS = ROUTERS.slice(0, 5) as PartyId[];
const QUORUM = 5;
const SETTLE_MS = 10_000;

type EarlierRound = Carried['rounds'][number];

interface RoundOptions {
  readonly carries?: readonly EarlierRound[];
  readonly minimum?: number;
  /** The routers whose uploads the coordinator drops. */
  readonly excludes?: readonly string[];
}

class Attacker {
  /** The start of each period, by its bit. */
  private readonly startsMs: number[] = [];
  private readonly published: PublishedCounts[] = [];
  private readonly releases: (() => void)[] = [];

  constructor(
    private readonly stage: Stage,
    private readonly fleet: PeriodFleet,
    private startMs: number,
  ) {}

  /** Reports the next period's requests, and announces its round. Returns the entry with which a round carries it. */
  async runPeriod({ carries = [], minimum = QUORUM, excludes = [] }: RoundOptions = {}): Promise<EarlierRound> {
    const { fleet, stage, startMs } = this;
    await fleet.report(ROUTERS, undefined, 2 ** this.startsMs.length);
    this.startsMs.push(startMs);
    await pause(PERIOD_MS);
    const keys = ROUTERS.map((_, key) => ({ key, requests: carries.length, scores: 0 }));
    const carried = carries.length > 0 ? { rounds: [...carries], keys } : undefined;
    tampering.plan = { startMs, carried, minParticipantsPerGroup: minimum };
    const deliver = stage.lose({ messages: ['POST contributions'], from: excludes });
    const { round, round_time_ms: timeMs } = await fleet.startRound().finally(() => (tampering.plan = undefined));
    const result = await fleet.readRound(round).finally(deliver);
    if (result) {
      this.published.push(result);
      this.startMs = timeMs;
    }
    await pause(SETTLE_MS);
    return { round, start_ms: startMs };
  }

  /** Hides the outcomes of all further rounds from the routers. */
  withholdOutcomes(routers: readonly string[]): void {
    this.releases.push(this.stage.lose({ messages: ['GET rounds', 'GET latest', 'GET decision'], from: routers }));
  }

  /** Ends the attack with an honest round, which uses up any returned requests. Returns that round's time. */
  async finish(): Promise<number> {
    for (const release of this.releases) release();
    for (const id of ROUTERS)
      await this.fleet.callNode(
        id,
        'settle its rounds',
        async (client) => (await client.status()).observations.taken === 0 || undefined,
      );
    const { round } = await this.runPeriod();
    if (this.published.at(-1)?.config.round !== round) this.stage.fail(`the honest round ${round} was not published`);
    return this.startMs;
  }

  get hasCarried(): boolean {
    return this.published.some(({ config }) => config.carried);
  }

  /** Lists the invariants that the published rounds violate. */
  listViolations(): string[] {
    const violations = new Set<string>();
    for (const [bit, startMs] of this.startsMs.entries()) {
      const suppliers = this.published.map(({ presence = [] }) => ROUTERS.filter((_, i) => (presence[i] >> bit) & 1));
      if (suppliers.some(({ length }) => length > 0 && length < QUORUM)) violations.add('too few suppliers');
      if (ROUTERS.some((id) => suppliers.filter((routers) => routers.includes(id)).length > 2))
        violations.add('a third attempt');
      const isStated = ({ config }: PublishedCounts): boolean =>
        [config, ...(config.carried?.rounds ?? [])].some((period) => period.start_ms === startMs);
      if (this.published.some((round, i) => suppliers[i].length > 0 && !isStated(round)))
        violations.add('a false span');
    }
    return [...violations];
  }
}

interface Attack {
  /** The invariant that the attack violates if no party checks what a round carries. */
  readonly violation: string;
  run(attacker: Attacker): Promise<unknown>;
}

const attacks: Record<string, Attack> = {
  'an outcome that only the victim sees': {
    violation: 'too few suppliers',
    async run(attacker) {
      attacker.withholdOutcomes(OTHERS);
      return attacker.runPeriod({ carries: [await attacker.runPeriod()] });
    },
  },
  'an exemption of all other routers': {
    violation: 'too few suppliers',
    run: async (attacker) => attacker.runPeriod({ carries: [{ ...(await attacker.runPeriod()), without: OTHERS }] }),
  },
  'two exclusions in turn': {
    violation: 'too few suppliers',
    async run(attacker) {
      const first = await attacker.runPeriod({ excludes: [OTHERS[4]] });
      return attacker.runPeriod({ carries: [first], excludes: [VICTIM] });
    },
  },
  'a span that is shifted by one round': {
    violation: 'a third attempt',
    async run(attacker) {
      const first = await attacker.runPeriod();
      return attacker.runPeriod({ carries: [first, await attacker.runPeriod({ carries: [first] })] });
    },
  },
  'a second attempt without an outcome': {
    violation: 'a third attempt',
    async run(attacker) {
      const carries = [await attacker.runPeriod()];
      attacker.withholdOutcomes(ROUTERS);
      await attacker.runPeriod({ carries });
      return attacker.runPeriod({ carries });
    },
  },
  'a shifted start': {
    violation: 'a false span',
    async run(attacker) {
      const first = await attacker.runPeriod();
      return attacker.runPeriod({ carries: [{ ...first, start_ms: first.start_ms + PERIOD_MS / 2 }] });
    },
  },
};

/** An honest coordinator names the router that lacks a round, and waits for one more. */
async function carryAfterExclusion(attacker: Attacker): Promise<void> {
  const first = await attacker.runPeriod({ excludes: [OTHERS[4]] });
  await attacker.runPeriod({ carries: [{ ...first, without: [OTHERS[4]] }], minimum: QUORUM + 1 });
}

export async function runSpanAttacks(stage: Stage, isDefended: boolean): Promise<void> {
  const fleet = await startFleet(stage, { policy: 'carrying', hasNoise: false });
  let startMs = (await fleet.runRound())?.config.round_time_ms ?? NaN;
  const attempt = async (run: Attack['run']): Promise<Attacker> => {
    const attacker = new Attacker(stage, fleet, startMs);
    tampering.skipsCarryChecks = !isDefended;
    await run(attacker).finally(() => (tampering.skipsCarryChecks = false));
    startMs = await attacker.finish();
    return attacker;
  };
  const honest = await attempt(carryAfterExclusion);
  if (!honest.hasCarried) stage.fail('an honest round that carries totals was not published');
  honest.listViolations().forEach(stage.fail);
  for (const [name, attack] of Object.entries(attacks)) {
    const found = (await attempt((attacker) => attack.run(attacker))).listViolations().join(' and ') || 'nothing';
    count(stage.coverage.attacks, `${name} caused ${found}`);
    if (found !== (isDefended ? 'nothing' : attack.violation)) stage.fail(`${name} caused ${found}`);
  }
}
