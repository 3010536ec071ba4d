/**
 * Tests that databases in the format that predates `libs/service/journal` open with all their statements and keys, and remain
 * writable.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { createStoreKey } from '@secagg/host/identity-file';
import { openCommitteeStore } from '../../src/store/committee/committee-store';
import { openRouterStore } from '../../src/store/router/router-store';
import expected from './legacy-databases/expected.json';
import { useTestFolder } from '../support/test-directory';

const directory = useTestFolder();
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'hex'));
const onFailure = (error: unknown): never => {
  throw error;
};
const bringBack = (name: string): void =>
  writeFileSync(join(directory(), name), gunzipSync(readFileSync(join(__dirname, 'legacy-databases', `${name}.gz`))), {
    mode: 0o600,
  });

it('opens a router database with its ledger and an open round', () => {
  bringBack('router.db');
  const open = (eventsPerSnapshot = 512) =>
    openRouterStore({ dataDir: directory(), eventsPerSnapshot }, bytes(expected.authorityKey), onFailure);
  const held = ({ journal }: ReturnType<typeof open>) => ({
    highestRound: [...journal.state.highestRound],
    participations: [...journal.state.participations].map(([key, { outcome, receipt }]) => [
      key,
      outcome ?? null,
      receipt !== undefined,
    ]),
  });
  let store = open();
  expect(held(store)).toEqual(expected.router);
  expect([store.journal.state.ledger.settled.size, store.journal.state.ledger.open.size]).toEqual([1, 1]);
  store.close();
  // The next event triggers a snapshot that replaces the old events.
  store = open(1);
  store.journal.append([{ type: 'epoch-seen', epoch: 5 }]);
  store.close();
  store = open();
  expect(held(store)).toEqual(expected.router);
  expect(store.journal.state.highestEpoch).toBe(5);
  store.close();
});

it('opens a committee database with its statements and epoch keys', async () => {
  bringBack('committee.db');
  const open = () =>
    openCommitteeStore(
      { dataDir: directory(), id: expected.memberId as never },
      bytes(expected.authorityKey),
      createStoreKey(bytes(expected.storeKey)),
      onFailure,
    );
  const held = ({ journal }: ReturnType<typeof open>) => ({
    highestEpoch: journal.state.highestEpoch,
    seats: [...journal.state.seats].map(([epoch, { secrets }]) => [epoch, secrets && hex(secrets.kemSecret)]),
    rounds: [...journal.state.rounds].map(([key, { report, vote, answered }]) => [
      key,
      report !== undefined,
      vote !== undefined,
      answered ? hex(answered) : null,
    ]),
  });
  let store = open();
  expect(held(store)).toEqual(expected.member);
  store.journal.append([{ type: 'epoch-seen', epoch: 1 }]);
  store.close();
  store = open();
  expect(held(store)).toEqual({ ...expected.member, highestEpoch: 1 });
  store.close();
});
