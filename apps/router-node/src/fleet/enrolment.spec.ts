import { generateIdentityKey } from '@secagg/crypto';
import { createTasks } from '@secagg/fixtures/tasks';
import { systemRandom } from '@secagg/host/identity-file';
import { invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { createClusterHash, SecaggError, type Signed } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { pino } from 'pino';
import { CoordinatorContact } from '../connection/coordinator-contact';
import { FleetTracker } from '../connection/fleet-tracker';
import { Enrolment, untilOnRoster } from './enrolment';

const log = pino({ level: 'silent' });

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

function createInvitation(remainingMs: number): Signed {
  const { secretKey, publicKey: authorityKey } = generateIdentityKey(systemRandom);
  const id = partyId.parse('berlin');
  const terms = { fleet: 'acme', authorityKey, id, organisation: 'acme', cluster: createClusterHash('eu', 'salt') };
  const times = { issuedAtMs: Date.now() - 2 * HOUR_MS, notAfterMs: Date.now() + remainingMs };
  return invite({ id, secretKey }, { ...terms, ...times, roles: ['router'] } as never, systemRandom).invitation;
}

/** Returns the number of requests for a certificate in just over an hour. */
async function countRequests(fleet: object, rejection?: SecaggError, invitation?: Signed): Promise<number> {
  const enrol = jest.fn(() => (rejection ? Promise.reject(rejection) : Promise.resolve()));
  const contact = new CoordinatorContact(Date.now, 5000);
  const enrolment = new Enrolment({
    fleet,
    client: { enrol },
    contact,
    log,
    tasks: createTasks(),
    now: Date.now,
  } as never);
  Object.assign(enrolment, { due: () => ({ invitation }), readStoredRequest: () => ({ invitation }) });
  const stop = new AbortController();
  enrolment.run(stop.signal).catch(() => undefined);
  await jest.advanceTimersByTimeAsync(HOUR_MS + MINUTE_MS / 2);
  stop.abort();
  return enrol.mock.calls.length;
}

describe('if the coordinator rejects the request', () => {
  const fleet = { untilKnown: async () => ({}), view: {} };

  it('repeats a revoked renewal hourly', async () =>
    expect(await countRequests(fleet, new SecaggError('revoked', 'no'))).toBe(2));

  it('repeats an expired invitation hourly', async () =>
    expect(await countRequests(fleet, new SecaggError('expired', 'no'), createInvitation(-HOUR_MS))).toBe(2));

  it.each(['expired', 'unknown_party'] as const)('repeats a valid invitation every minute after %s', async (code) =>
    expect(await countRequests(fleet, new SecaggError(code, 'no'), createInvitation(2 * HOUR_MS))).toBe(61),
  );
});

it('sends one request for each denied read of the first documents', async () => {
  const read = jest.fn(() => Promise.reject(new SecaggError('revoked', 'no', { read_denied: true })));
  const contact = new CoordinatorContact(Date.now, 5000);
  const fleet = new FleetTracker(new Uint8Array(32), { fleet: read } as never, contact, log, Date.now);
  expect(await countRequests(fleet)).toBe(13);
  expect(read).toHaveBeenCalledTimes(13);
});

it('checks for its admission every minute, even with a long retryMaxMs', async () => {
  const local = new LocalFleet({
    routers: 1,
    committee: { size: 1, threshold: 1 },
    random: systemRandom,
    nowMs: Date.now(),
  });
  const identity = { id: partyId.parse('berlin'), secretKey: generateIdentityKey(systemRandom).secretKey };
  const refresh = jest.fn(() => Promise.resolve());
  const contact = new CoordinatorContact(Date.now, HOUR_MS);
  const node = {
    context: { identity },
    contact,
    config: { retryMaxMs: HOUR_MS },
    fleet: { refresh },
    log,
    now: Date.now,
  };
  const stop = new AbortController();
  untilOnRoster(node as never, 'router', () => local.coordinator.state.view, stop.signal).catch(() => undefined);
  await jest.advanceTimersByTimeAsync(10 * MINUTE_MS);
  stop.abort();
  expect(refresh).toHaveBeenCalledTimes(10);
});
