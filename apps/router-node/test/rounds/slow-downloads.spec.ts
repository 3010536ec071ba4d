/** Tests a committee member whose downloads take many minutes. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { getAttestationTimes, MIN_ATTESTATION_MS } from '@secagg/protocol/internal/core/round/attestation-time';
import { SecaggError } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type MinimumRound } from '../../../../libs/protocol/test/support/minimum-round';
import { GRACE_MS, SlowMember } from '../support/slow-member';

// A round that really needs a long time would be too expensive to run.
jest.mock('@secagg/protocol/internal/core/round/attestation-time', () => ({
  ...jest.requireActual<object>('@secagg/protocol/internal/core/round/attestation-time'),
  getAttestationTimes: jest.fn(),
}));

/** Longer than the coordinator waits for a poll, and than a member retains the seeds of an idle round. */
const DOWNLOAD_MS = 3 * MINUTE_MS;
const outage = (): SecaggError => new SecaggError('unavailable', 'the connection was reset', { unreachable: true });

let member: SlowMember;
beforeEach(async () => {
  jest.mocked(getAttestationTimes).mockReturnValue({ attestationMs: MIN_ATTESTATION_MS, spreadMs: 0 });
  member = await SlowMember.start();
});
afterEach(() => member.stop());

const isAttested = ({ round }: MinimumRound): boolean => round.outcomes.size > 0;
const listStates = (name: 'views' | 'presence' | 'transcript'): string[] => member.list(name).map(({ state }) => state);

async function startDownload(name: 'views' | 'presence' | 'transcript', delayMs = DOWNLOAD_MS): Promise<MinimumRound> {
  member.delay(name, delayMs);
  const round = member.startRound();
  await member.until(() => member.list(name).length > 0);
  return round;
}

describe.each(['views', 'presence', 'transcript'] as const)('while a member downloads the %s', (name) => {
  it('polls for work, and does not repeat the download', async () => {
    await startDownload(name, name === 'views' ? 9000 : DOWNLOAD_MS);
    const fromMs = Date.now();
    await member.until(() => listStates(name)[0] === 'finished', DOWNLOAD_MS);
    const times = [fromMs, ...member.list('work').flatMap(({ atMs }) => (atMs > fromMs ? atMs : [])), Date.now()];
    expect(times.length).toBeGreaterThan(2);
    expect(Math.max(...times.slice(1).map((ms, i) => ms - times[i]))).toBeLessThanOrEqual(26_000);
    expect(listStates(name)).toEqual(['finished']);
  });

  it('takes its seat in a new epoch', async () => {
    await startDownload(name);
    await member.startEpoch();
    expect(listStates(name)).toEqual(['open']);
  });

  it('stops without waiting for the download', async () => {
    await startDownload(name);
    await member.advance(4000);
    const stopped = member;
    await stopped.stop();
    member = await SlowMember.start();
    expect(stopped.list(name).map(({ state }) => state)).toEqual(['failed']);
  });
});

it('votes as soon as its slow views have arrived', async () => {
  const { round } = await startDownload('views', 6000);
  await member.until(() => listStates('views')[0] === 'finished');
  await member.until(() => round.phase === 'answering', 3000);
  expect(listStates('views')).toEqual(['finished']);
});

it('retains the seeds while the first opening downloads, and answers correctly', async () => {
  const round = await startDownload('presence');
  await member.until(() => isAttested(round), DOWNLOAD_MS + MINUTE_MS);
  expect(round.round.liars.size).toBe(0);
  expect(round.listOpenModels()).toEqual(['all', 'three']);
  expect(listStates('views')).toEqual(['finished']);
});

describe('when the next round closes during the download of a transcript', () => {
  it('completes that round, and attests it directly after the first', async () => {
    const first = await startDownload('transcript');
    const second = member.startRound();
    await member.until(() => second.round.phase === 'published');
    await member.advance(MINUTE_MS);
    expect(listStates('transcript')).toEqual(['open']);
    member.link = () => undefined;
    await member.until(() => isAttested(first), DOWNLOAD_MS);
    await member.until(() => isAttested(second), 5000);
    expect(listStates('transcript')).toEqual(['finished', 'finished']);
  });
});

it('downloads the views of at most eight rounds concurrently', async () => {
  await startDownload('views');
  for (let count = 1; count < 10; count++) member.startRound();
  await member.advance(40_000);
  expect(listStates('views').filter((state) => state === 'open')).toHaveLength(8);
});

it('cancels the download once other members have attested', async () => {
  const { key } = await startDownload('transcript');
  for (const other of member.others) other.attest(member.fleet.coordinator, key);
  await member.advance(30_000);
  expect(listStates('transcript')).toEqual(['failed']);
  expect(member.log.map(({ msg }) => msg)).not.toContain('work rejected');
});

describe('when the coordinator restarts', () => {
  it.each(['presence', 'transcript'] as const)('downloads the interrupted %s again within seconds', async (name) => {
    member.link = (request, signal) =>
      request.name === name && member.list(name).length === 1
        ? pause(40_000, signal).then(() => Promise.reject(outage()))
        : undefined;
    const round = member.startRound();
    await member.until(() => listStates(name)[0] === 'failed', DOWNLOAD_MS);
    await member.until(() => listStates(name)[1] === 'finished', 2000);
    await member.until(() => isAttested(round));
  });

  it('resends its attestation without another download', async () => {
    const round = await startDownload('transcript');
    member.link = ({ name }) =>
      name === 'outcome' && member.list(name).length < 4 ? Promise.reject(outage()) : undefined;
    await member.until(() => isAttested(round), DOWNLOAD_MS + MINUTE_MS);
    expect(member.list('outcome')).toHaveLength(4);
    expect(listStates('transcript')).toEqual(['finished']);
  });
});

it('reports a download that keeps failing in the background', async () => {
  member.link = ({ name }, signal) =>
    name === 'transcript' ? pause(40_000, signal).then(() => Promise.reject(outage())) : undefined;
  member.startRound();
  await member.until(() => member.list('transcript').length === 4, 2 * DOWNLOAD_MS);
  expect(member.tasks.listConditions('operator')).toMatchObject([
    { detail: expect.stringContaining('committee_work') },
  ]);
});

it('attests a large round whose epoch is replaced during the download', async () => {
  jest.mocked(getAttestationTimes).mockReturnValue({ attestationMs: 2 * GRACE_MS, spreadMs: 0 });
  const round = await startDownload('transcript', 2 * GRACE_MS);
  await member.startEpoch();
  await member.until(() => isAttested(round), 2 * GRACE_MS + MINUTE_MS);
  expect(listStates('transcript')).toEqual(['finished']);
});
