import { randomBytes } from 'node:crypto';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ContactStore, type StoredContact } from '../store/contact-store';
import { Contacts } from './contacts';
import { type MemberLiveness } from './member-liveness';
import { RouterActivity } from './router-activity';
import { type WaitingRouters } from './waiting-routers';

const START_MS = Date.UTC(2026, 0, 1);
const LATER_MS = START_MS + HOUR_MS;
const ROUTER = 'router-1';
const { view } = new LocalFleet({
  routers: 2,
  committee: { size: 1, threshold: 1 },
  random: randomBytes,
  nowMs: START_MS,
});
const [{ cluster }] = view.policy.clusters;

function createContacts(declines?: string): Contacts {
  const activity = new RouterActivity();
  if (declines) {
    activity.recordSignature(ROUTER, START_MS + 1);
    activity.recordPoll(ROUTER, cluster, undefined, START_MS + 1, declines);
  }
  const members = { get: () => ({}), hasObservedFullWindow: () => true } as unknown as MemberLiveness;
  return new Contacts(activity, { isWaiting: () => false } as unknown as WaitingRouters, members);
}

describe('when a node has stopped without consenting', () => {
  const contacts = createContacts('limits.accepted_terms');

  it('still lacks its consent after the coordinator restarts', async () => {
    let rows: readonly StoredContact[] = [];
    const store = { read: async () => rows, write: async (written: StoredContact[]) => void (rows = written) };
    const restarted = createContacts();
    for (const instance of [contacts, restarted]) {
      await instance.sync(store as unknown as ContactStore, view, LATER_MS);
      expect(instance.findDecline(view, cluster, ROUTER, LATER_MS)).toBe('consent');
    }
  });

  it.each([
    ['a renewal', {}, 'consent'],
    ['stronger terms', { readers: 'members' as const }, undefined],
  ])('reports after %s with %j the cause %s', (_, changes, cause) => {
    const next: FleetView = { ...view, previous: view, policy: { ...view.policy, ...changes, issued_at_ms: LATER_MS } };
    expect(contacts.findDecline(next, cluster, ROUTER, LATER_MS)).toBe(cause);
  });
});

it('forgets the exhausted budget of a stopped node', () => {
  const contacts = createContacts('limits.budget');
  const causes = [START_MS + 2, LATER_MS].map((nowMs) => contacts.findDecline(view, cluster, ROUTER, nowMs));
  expect(causes).toEqual(['budget', undefined]);
});
