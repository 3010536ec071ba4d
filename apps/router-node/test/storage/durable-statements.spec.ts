/**
 * Copies a committee member's files at the moment at which it sends each signed statement. A member that restarts from
 * such a copy must not contradict the statement. Each conflicting request comes from another history of the same fleet,
 * in which the member accepted it. crash.spec.ts kills a router while it sends a contribution, and key-files.spec.ts
 * covers the key of a renewal request.
 */
import { cpSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createStoreKey } from '@secagg/host/identity-file';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { contribute } from '@secagg/protocol/internal/core/router/contribute';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type MemberIndex, type RandomBytes, type Work } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { answerBodyMessage, memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { removeDirectory } from '@secagg/test-support/platform';
import { random, unsafeSeededRandom } from '@secagg/test-support/random';
import { pino } from 'pino';
import { RoundWork } from '../../src/committee/round-work';
import { seat, sign } from '../../src/committee/epochs';
import { type Member } from '../../src/committee/member';
import { OpenedRounds } from '../../src/committee/opened-rounds';
import { RetryWaits } from '../../src/connection/retry-waits';
import { type CommitteeStore, openCommitteeStore } from '../../src/store/committee/committee-store';
import { openRouterStore } from '../../src/store/router/router-store';

/**
 * A new kind of work fails the type check until `DELIVERIES` lists it. Arrivals need no signature. Transfers and
 * attestations need no record, because the decision determines their seeds and sums.
 */
type Kind = Exclude<WorkItem['kind'], 'arrivals' | 'transfer' | 'attest'>;

interface Request {
  readonly fleet: LocalFleet;
  readonly work: Work;
  readonly item: WorkItem;
  readonly nowMs: number;
  readonly views?: Uint8Array;
}

interface Sent {
  readonly statement: unknown;
  /** A copy of the data directory, from before the statement left. */
  readonly disk: string;
}

type History = Record<Kind, Request & Sent>;

const START_MS = Date.UTC(2026, 0, 1);
const PLAN: Omit<RoundPlan, 'round' | 'cluster'> = {
  keys: ['m:a'],
  fields: defaultFields(),
  maxRequestsPerRouter: 10,
  minParticipantsPerGroup: 2,
  maxParticipants: 4,
  privacy: { unit: 'request', rho: 0.01, assumedColluders: 1, deltaInverse: 1e6 },
  sendDelayMs: 0,
  durationMs: 1000,
};
const DELIVERIES: Record<Kind, (to: LocalFleet['coordinator'], statement: never, nowMs: number, key: string) => void> =
  {
    seat: (to, statement, nowMs) => to.takeSeat(statement, nowMs),
    'sign-epoch': (to, statement, nowMs) => to.takeEpochSignature(statement, nowMs),
    report: (to, statement, _, key) => to.takeReport(key, statement),
    vote: (to, statement, nowMs, key) => to.takeVote(key, statement, nowMs),
    abort: (to, statement, nowMs, key) => to.takeVote(key, statement, nowMs),
    answer: (to, statement, nowMs, key) => to.takeAnswer(key, answerBodyMessage.encode(statement), nowMs),
  };

const root = mkdtempSync(join(tmpdir(), 'secagg-statements-'));
const storeKey = createStoreKey(random(32));
const { signal } = new AbortController();
const ignore = (): void => undefined;
afterAll(() => removeDirectory(root));

function copyDisk(source: string): string {
  const copy = mkdtempSync(join(root, 'copy-'));
  // SQLite rebuilds its shared-memory file, which Windows locks.
  cpSync(source, copy, { recursive: true, filter: (path) => !path.endsWith('-shm') });
  return copy;
}

const openStore = ({ members, authority }: LocalFleet, dataDir: string): CommitteeStore =>
  openCommitteeStore({ id: members[0].identity.id, dataDir }, authority.publicKey, storeKey, ignore);

/** Starts the first member in a directory, and lets it handle one request. */
async function handle(dataDir: string, request: Request, source: RandomBytes = random): Promise<Sent> {
  const { fleet, work, item, nowMs, views } = request;
  const [{ identity, limits }] = fleet.routers;
  const sent: Sent[] = [];
  const send = (...args: unknown[]): number => sent.push({ statement: args.at(-2), disk: copyDisk(dataDir) });
  const senders = { sendSeat: send, sendEpochSignature: send, sendReport: send, sendVote: send, sendAnswer: send };
  const member = {
    now: () => nowMs,
    random: source,
    config: { id: identity.id, lateRoundMs: 0 },
    context: { identity, limits },
    store: openStore(fleet, dataDir),
    fleet: { catchUp: ignore },
    misbehaviour: { check: ignore },
    metrics: { contributionChecked: ignore },
    log: pino({ level: 'silent' }),
    contact: { ask: async (_what: string, call: () => unknown) => call(), waits: new RetryWaits(() => nowMs) },
    client: { ...senders, views: () => memberViewsMessage.decode(views!) },
  } as unknown as Member;
  const certificates = work.epoch_certificates.map((bytes) => epochCertificateMessage.decode(bytes));
  try {
    if (item.kind === 'seat') await seat(member, item, signal);
    else if (item.kind === 'sign-epoch') await sign(member, item, signal);
    else await new RoundWork(member, new OpenedRounds(member)).handle(item, certificates, signal);
  } finally {
    member.store.close();
  }
  expect(sent).toHaveLength(1);
  return sent[0];
}

/** Runs an epoch and a round. The seeds give every history the same identities, and the first member the same seat. */
async function recordHistory({ routers = 3, absentMember = 3, hasOtherSeats = false }): Promise<History> {
  const seeded = unsafeSeededRandom('fleet');
  const fleet = new LocalFleet({ routers: 4, committee: { size: 4, threshold: 2 }, random: seeded, nowMs: START_MS });
  const { coordinator, members } = fleet;
  const key = roundKey(fleet.cluster, 1);
  const dataDir = mkdtempSync(join(root, 'member-'));
  const store = openStore(fleet, dataDir);
  store.journal.append([{ type: 'fleet-updated', documents: fleet.view.documents }]);
  store.close();
  const history = {} as History;

  async function runCommittee(nowMs: number, absent?: number): Promise<void> {
    coordinator.tick(nowMs);
    const work = workMessage.decode(coordinator.work(members[0].identity.id, nowMs));
    for (const item of work.items) {
      const kind = item.kind as Kind;
      const views = 'round' in item && kind !== 'abort' ? coordinator.views(key, 0 as MemberIndex) : undefined;
      const request = { fleet, work, item, nowMs, views };
      history[kind] = { ...request, ...(await handle(dataDir, request, unsafeSeededRandom('seat'))) };
      DELIVERIES[kind](coordinator, history[kind].statement as never, nowMs, key);
    }
    for (const [i, member] of members.entries()) if (i > 0 && i !== absent) member.work(coordinator, nowMs);
  }

  if (hasOtherSeats) seeded(1);
  coordinator.commit(startEpoch(coordinator.state, DAY_MS, START_MS));
  for (let step = 0; step < 2; step++) await runCommittee(START_MS);
  const vector = new Float64Array(layoutDimension(fleet.announce(PLAN, START_MS).config.layout));
  for (const router of fleet.routers.slice(0, routers))
    router.send(coordinator, key, router.contribution(coordinator, key, vector, START_MS));
  for (let step = 0; step < 20; step++) await runCommittee(START_MS + PLAN.durationMs + 250 * step, absentMember);
  return history;
}

let opened: History;
let aborted: History;
let otherSeats: History;
let otherRouters: History;
let otherReports: History;

beforeAll(async () => {
  opened = await recordHistory({});
  aborted = await recordHistory({ routers: 0 });
  otherSeats = await recordHistory({ routers: 0, hasOtherSeats: true });
  otherRouters = await recordHistory({ routers: 2 });
  otherReports = await recordHistory({ absentMember: 2 });
});

describe.each(['events', 'snapshot'])('a member that crashes while it sends, and restarts from its %s', (form) => {
  async function restart({ disk }: Sent, request: Request): Promise<unknown> {
    const dataDir = copyDisk(disk);
    if (form === 'snapshot') {
      const store = openStore(request.fleet, dataDir);
      store.journal.compact();
      store.close();
    }
    return (await handle(dataDir, request)).statement;
  }

  it.each(Object.keys(DELIVERIES) as Kind[])('repeats its statement for the work item %s', async (kind) => {
    const step = (kind === 'abort' ? aborted : opened)[kind];
    expect(await restart(step, step)).toEqual(step.statement);
  });

  it("still has its seat's secret keys", async () => {
    expect(await restart(opened.seat, opened['sign-epoch'])).toEqual(opened['sign-epoch'].statement);
  });

  it.each<[string, Kind, () => History, string]>([
    ['list of members', 'sign-epoch', () => otherSeats, 'epoch.one_list'],
    ['list of contributions', 'report', () => otherRouters, 'report.once'],
    ['proposal', 'vote', () => otherReports, 'vote.once'],
    ['decision', 'answer', () => otherReports, 'answer.one_decision'],
  ])('rejects a second %s', async (_, kind, getOther, check) => {
    await expect(restart(opened[kind], getOther()[kind])).rejects.toMatchObject({ details: { check } });
  });

  it('does not vote to decrypt after a vote to abort', async () => {
    expect(await restart(aborted.abort, opened.vote)).toEqual(aborted.abort.statement);
  });

  it('does not vote to abort after a vote to decrypt', async () => {
    expect(await restart(opened.vote, aborted.abort)).toEqual(opened.vote.statement);
  });

  it('is bound to the contributions of a vote that preceded its report', async () => {
    const voted = await handle(copyDisk(opened['sign-epoch'].disk), opened.vote);
    await expect(restart(voted, otherRouters.report)).rejects.toMatchObject({ details: { check: 'report.once' } });
  });
});

describe.each([
  ['events', 512],
  ['snapshot', 1],
])('a router that restarts from its %s', (_, eventsPerSnapshot) => {
  it('retains its contribution and charge, and signs no second contribution', () => {
    const { authority, cluster, coordinator, routers, view } = opened.seat.fleet;
    const { verified: round } = roundOf(coordinator.state, roundKey(cluster, 1));
    const open = (dataDir: string) => openRouterStore({ dataDir, eventsPerSnapshot }, authority.publicKey, ignore);
    const contributeFrom = ({ journal }: ReturnType<typeof open>): Uint8Array =>
      journal.commit((state) =>
        contribute(state, routers[0], round, new Float64Array(round.dimension), random, START_MS),
      );
    const dataDir = mkdtempSync(join(root, 'router-'));
    const store = open(dataDir);
    store.journal.append([{ type: 'fleet-updated', documents: view.documents }]);
    const bytes = contributeFrom(store);
    const restarted = open(copyDisk(dataDir));
    try {
      const { participations, ledger, highestEpoch } = restarted.journal.state;
      expect(participations.get(round.key)?.bytes).toEqual(bytes);
      expect([ledger, highestEpoch]).toEqual([store.journal.state.ledger, round.config.epoch]);
      expect(() => contributeFrom(restarted)).toThrow('not above the highest round contributed to');
    } finally {
      store.close();
      restarted.close();
    }
  });
});
