/** Tests that a member erases an epoch's secrets on time, whatever the coordinator and the disk do. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { Database } from '@secagg/journal/sqlite';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { isWiped } from '@secagg/test-support/memory';
import { GRACE_MS, SlowMember } from '../support/slow-member';
import { storedSecret } from '../support/stored-secret';

let member: SlowMember;
let sealed: Uint8Array;
let keys: Uint8Array[];

beforeEach(async () => {
  member = await SlowMember.start();
  sealed = storedSecret(member.dataDir, 1);
  const { kemSecret, voteSecret } = member.store.journal.state.seats.get(1)!.secrets!;
  keys = [kemSecret, voteSecret];
});
afterEach(async () => {
  jest.restoreAllMocks();
  await member.stop();
});

const findCopies = (): { inFiles: boolean; inMemory: boolean } => ({
  inFiles: readdirSync(member.dataDir).some((file) =>
    readFileSync(join(member.dataDir, file)).includes(Buffer.from(sealed)),
  ),
  inMemory: !keys.every(isWiped),
});
const countStatements = (): number =>
  member.requests.filter(({ name }) => ['report', 'vote', 'answer', 'outcome'].includes(name)).length;
const countErasures = (): number => member.log.filter(({ msg }) => msg === 'epoch secrets erased').length;

/** Sets the clock to this long before the end of the first epoch's grace period. */
function skipToErasure(earlyMs = 0): void {
  jest.setSystemTime(member.fleet.coordinator.state.epoch!.body.not_after_ms + GRACE_MS - earlyMs);
}

it.each(['work', 'documents', 'views', 'presence', 'transcript', 'outcome'] as const)(
  'erases the secrets on time while a request for %s stalls',
  async (name) => {
    const earlier = member.list(name).length;
    member.delay(name, DAY_MS);
    member.startRound();
    await member.until(() => member.list(name).length > earlier);
    skipToErasure(2000);
    await member.advance(1500);
    expect(findCopies()).toEqual({ inFiles: true, inMemory: true });
    await member.advance(2000);
    expect(findCopies()).toEqual({ inFiles: false, inMemory: false });
  },
);

describe('when the secrets are erased during a step', () => {
  it.each(['views', 'presence', 'transcript'] as const)('cancels the download of the %s for good', async (name) => {
    member.delay(name, DAY_MS);
    member.startRound();
    await member.until(() => member.list(name).length > 0);
    skipToErasure();
    await member.advance(MINUTE_MS);
    expect(member.list(name).map(({ state }) => state)).toEqual(['failed']);
  });

  it.each(['documents', 'views', 'presence', 'transcript'] as const)(
    'sends nothing if the response with the %s still arrives',
    async (name) => {
      const earlier = member.list(name).length;
      member.link = (request) => (request === member.list(name)[earlier] ? pause(10_000) : undefined);
      const { round } = member.startRound();
      await member.until(() => member.list(name).length > earlier);
      const statements = countStatements();
      skipToErasure();
      await member.advance(15_000);
      expect(member.list(name)[earlier].state).toBe('finished');
      expect([countStatements(), round.liars.size]).toEqual([statements, 0]);
    },
  );
});

describe('when the disk fails to remove the old pages', () => {
  it('wipes the memory, reports the failure, and repeats the erasure', async () => {
    const checkpoint = jest.spyOn(Database.prototype, 'checkpoint').mockImplementation(() => {
      throw new Error('disk I/O error');
    });
    skipToErasure();
    await member.advance(MINUTE_MS + 5000);
    expect([findCopies(), countErasures()]).toEqual([{ inFiles: true, inMemory: false }, 0]);
    expect(member.tasks.listConditions('operator')).toMatchObject([
      { detail: expect.stringMatching(/secret_erasure.*disk I\/O error/) },
    ]);

    checkpoint.mockRestore();
    await member.advance(2000);
    expect([findCopies(), countErasures()]).toEqual([{ inFiles: false, inMemory: false }, 1]);
    expect(member.tasks.listConditions('operator')).toEqual([]);
  });
});
