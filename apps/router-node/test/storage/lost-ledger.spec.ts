/** Tests that a node cannot renew its privacy budget by losing its data, and that it reports the loss. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type RouterNodeStatus } from '@secagg/client';
import { getLedgerMarkerPath, writeLedgerMarker } from '@secagg/host/ledger-marker';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { useTestNode } from '../support/use-test-node';

const node = useTestNode();
const getMarker = (): string => getLedgerMarkerPath(node.fleet.keyFile('router-0'));
const getData = (name = ''): string => node.fleet.at('router-0-data', name);
const deleteData = (): void => rmSync(getData(), { recursive: true });

/** Starts the node, gives it the fleet's documents, and stops it. */
async function runInFleet(): Promise<RouterNodeStatus & { log: string }> {
  await node.start();
  const body = fleetDocumentsMessage.encode(node.fleet.documents);
  const response = await fetch(`${node.url}/v1/fleet`, {
    method: 'PUT',
    headers: { 'content-type': 'application/cbor' },
    body: Buffer.from(body),
  });
  expect(response.status).toBe(204);
  const status = JSON.parse((await node.call('GET', '/v1/status')).text) as RouterNodeStatus;
  const log = node.logged();
  await node.stop();
  return { ...status, log };
}

async function runWithoutDocuments(): Promise<void> {
  await node.start();
  await node.stop();
}

describe('after a node has been in a fleet', () => {
  beforeEach(async () => expect((await runInFleet()).privacy?.spent_rho).toBe(0));

  it.each([
    ['its data directory is deleted', deleteData],
    ['router.db is deleted', () => rmSync(getData('router.db'))],
    ['router.db is truncated', () => writeFileSync(getData('router.db'), '')],
  ])('spends the budget if %s', async (_name, lose) => {
    lose();
    const { privacy, due, log } = await runInFleet();
    expect(privacy?.remaining_rho).toBe(0);
    expect(due?.find(({ reason }) => reason === 'budget_exhausted')?.action).toContain('.ledger file');
    expect(log).toMatch(/privacy ledger .* is missing/);
  });

  it.each([
    ['observations.db is deleted', true, () => rmSync(getData('observations.db'))],
    ['observations.db is truncated', true, () => writeFileSync(getData('observations.db'), '')],
    ['it starts as if restored', false, deleteData],
    ['it only restarts', false, () => undefined],
  ])('decides whether the store was lost if %s', async (_name, isLost, change) => {
    change();
    await runWithoutDocuments();
    const { due } = await runInFleet();
    expect(due?.some(({ reason }) => reason === 'store_lost')).toBe(isLost);
  });

  it('adds the marker to a ledger that has none', async () => {
    rmSync(getMarker());
    await runWithoutDocuments();
    expect(existsSync(getMarker())).toBe(true);
    expect((await runInFleet()).privacy?.spent_rho).toBe(0);
  });

  it('recovers when the original data directory returns', async () => {
    renameSync(getData(), node.fleet.at('original'));
    await runInFleet();
    deleteData();
    renameSync(node.fleet.at('original'), getData());
    expect((await runInFleet()).privacy?.spent_rho).toBe(0);
  });

  it("uses the operator's statement for one loss only", async () => {
    deleteData();
    writeFileSync(getMarker(), '\ufeff0.25 \r\n');
    await runWithoutDocuments();
    expect((await runInFleet()).privacy?.spent_rho).toBeCloseTo(0.25);
    deleteData();
    expect((await runInFleet()).privacy?.remaining_rho).toBe(0);
  });
});

it('creates no marker before the ledger has begun', async () => {
  await runWithoutDocuments();
  expect(existsSync(getMarker())).toBe(false);
  expect((await runInFleet()).privacy?.spent_rho).toBe(0);
});

it.each([
  [undefined, 1.06],
  [0, 0],
])('charges a replacement that assumes %s with %d', async (assumed, spent) => {
  writeLedgerMarker(node.fleet.keyFile('router-0'), assumed);
  expect((await runInFleet()).privacy?.spent_rho).toBeCloseTo(spent);
});

it.each(['0,3', '-1'])('rejects the statement %s', async (text) => {
  writeFileSync(getMarker(), text);
  await expect(node.start()).rejects.toThrow('a number from 0 to 4000');
});

it('warns if it cannot write the marker', async () => {
  mkdirSync(`${getMarker()}.new`);
  expect((await runInFleet()).log).toContain('would renew');
});
