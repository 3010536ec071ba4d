import { type CallOptions, type CoordinatorClient } from '@secagg/client';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { pino } from 'pino';
import { CoordinatorContact } from './coordinator-contact';
import { FleetTracker } from './fleet-tracker';

const view = { policy: { version: 1 }, roster: { version: 1 } } as FleetView;
const newer = { policy_version: 1, roster_version: 2 };
const { signal } = new AbortController();

/** The deadline of each request. No request finishes, as if it were waiting to retry. */
let deadlines: (number | undefined)[];
let tracker: FleetTracker;

beforeEach(() => {
  deadlines = [];
  const hold = ({ dueInMs }: CallOptions) => new Promise(() => deadlines.push(dueInMs));
  const client = { fleet: hold, freshness: hold } as unknown as CoordinatorClient;
  const contact = new CoordinatorContact(Date.now, 5000);
  tracker = new FleetTracker(new Uint8Array(32), client, contact, pino({ level: 'silent' }), Date.now);
});

it('gives background requests no deadline, so that they honour Retry-After', () => {
  void tracker.refresh(signal);
  void tracker.requestStatement(signal);
  expect(deadlines).toEqual([undefined, undefined]);
});

it('does not make a round wait for a background request', () => {
  void tracker.refresh(signal);
  void tracker.catchUp(view, newer, signal);
  expect(deadlines).toEqual([undefined, 10_000]);
});

it("shares a round's request with later callers", () => {
  void tracker.catchUp(view, newer, signal);
  void tracker.catchUp(view, newer, signal);
  void tracker.refresh(signal);
  expect(deadlines).toEqual([10_000]);
});
