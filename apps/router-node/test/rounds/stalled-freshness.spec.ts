import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { once } from 'node:events';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { FleetTracker } from '../../src/connection/fleet-tracker';
import { DocumentsDirectory } from '../../src/fleet/documents-directory';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
const directory = fleet.at('documents');
afterAll(() => fleet.remove());
afterEach(() => jest.restoreAllMocks());

function writeDocuments(): void {
  mkdirSync(directory, { recursive: true });
  for (const name of ['policy', 'roster'] as const)
    writeFileSync(join(directory, `${name}.cbor`), signedMessage.encode(fleet.documents[name]));
}

it('reads a new roster from documentsDir while a poll for freshness stalls', async () => {
  const poll = jest.spyOn(FleetTracker.prototype, 'requestStatement').mockImplementation(async (signal) => {
    await once(signal, 'abort');
    throw signal.reason;
  });
  writeDocuments();
  const node = await TestNode.start(
    fleet.environment('router-1', await freePort(), { SECAGG_DOCUMENTS_DIR: directory }),
  );
  try {
    await eventually('the poll', () => poll.mock.calls.length > 0);
    fleet.sign();
    writeDocuments();
    await eventually('the roster', async () => (await node.client.status()).documents?.roster === 2);
    expect(poll).toHaveBeenCalledTimes(1);
  } finally {
    await node.stop();
  }
});

it('reports a missing statement only if its first poll stalls for a minute', async () => {
  jest.spyOn(FleetTracker.prototype, 'requestStatement').mockImplementation(async (signal) => {
    await once(signal, 'abort');
    throw signal.reason;
  });
  const readDirectory = jest.spyOn(DocumentsDirectory.prototype, 'check');
  // With a fraction, rounding could make the difference of two times slightly less than a minute.
  let monotonicMs = Math.ceil(performance.now());
  jest.spyOn(performance, 'now').mockImplementation(() => monotonicMs);
  writeDocuments();
  const node = await TestNode.start(
    fleet.environment('router-0', await freePort(), { SECAGG_DOCUMENTS_DIR: directory }),
  );
  const isReported = (): boolean => node.log.some(({ freshness }) => freshness === 'missing');
  try {
    const reads = readDirectory.mock.calls.length;
    await eventually('two further checks', () => readDirectory.mock.calls.length >= reads + 2);
    expect(isReported()).toBe(false);
    monotonicMs += 60_000;
    await eventually('the report', isReported);
  } finally {
    await node.stop();
  }
});
