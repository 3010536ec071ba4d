/** Checks that no change to many parties reads or rewrites the files of the whole fleet once for each party. */
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { askToEnrol, askToRenew } from '@secagg/protocol/internal/core/fleet/enrolment';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type PartyId, SecaggError } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { random } from '@secagg/test-support/random';
import { AuthorityCopy } from '../../test/support/authority-copy';
import { json } from '../../test/support/secagg';
import { readSecret } from '../base/files';
import { FleetDirectory } from '../fleet-directory/fleet-directory';
import { type RelayedRequest } from '../fleet-directory/offline-transfer';
import { approveRequests } from './maintainer/admissions';
import { classifyRequests, issueAll } from './membership/approve';
import { signRenewals } from './membership/certificates';
import { issueInvitations } from './membership/invitations';
import { mergeParties } from './publishing/merge-parties';
import { signNextRoster } from './signing/documents';
import { renewDocuments } from './signing/renewals';

const root = fs.mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const keys = new Map<string, Uint8Array>();
let original: AuthorityCopy;

beforeAll(async () => {
  original = await AuthorityCopy.create(root);
});
afterEach(() => jest.restoreAllMocks());
afterAll(() => fs.rmSync(root, { recursive: true }));

const listIds = (count: number): PartyId[] => Array.from({ length: count }, (_, i) => `node-${i}` as PartyId);
const getKey = (id: string): Uint8Array => keys.get(id) ?? keys.set(id, random(32)).get(id)!;

function invite({ directory }: AuthorityCopy, ids: readonly PartyId[]): RelayedRequest[] {
  const operator = { id: 'operator' as PartyId, secretKey: readSecret(directory.at('parties/operator/identity.key')) };
  const [{ cluster }] = directory.policy().clusters;
  const invitees = ids.map((id) => ({ id, roles: ['router' as const] }));
  const { invited } = issueInvitations(directory, operator, invitees, { cluster, preapprove: true });
  return invited.map(({ id, token }) => ({ id, request: askToEnrol(token, getKey(id)) }));
}

function approve({ directory }: AuthorityCopy, requests: readonly RelayedRequest[]): void {
  const { waiting } = classifyRequests(directory, requests);
  expect(waiting).toHaveLength(requests.length);
  issueAll(directory, waiting, 365);
  signNextRoster(directory);
}

const admit = (copy: AuthorityCopy, ids: readonly PartyId[]): void => approve(copy, invite(copy, ids));

/** Prepares a copy of the fleet, and returns the change to measure. */
type Scenario = (copy: AuthorityCopy, ids: PartyId[]) => () => unknown;

const SCENARIOS: Record<string, Scenario> = {
  'an invitation': (copy, ids) => () => invite(copy, ids),
  'an approval': (copy, ids) => {
    const requests = invite(copy, ids);
    return () => approve(copy, requests);
  },
  "the maintainer's approval": (copy, ids) => {
    const requests = invite(copy, ids);
    return () => expect(approveRequests(copy.directory, requests, new Map()).approved).toEqual(ids);
  },
  'a renewal': (copy, ids) => {
    admit(copy, ids);
    return () => signRenewals(copy.directory, [], 365);
  },
  "the maintainer's renewal": (copy, ids) => {
    admit(copy, ids);
    copy.clockOffsetMs = 360 * DAY_MS;
    return () => expect(renewDocuments(copy.directory)).toEqual(expect.arrayContaining(ids));
  },
  'a requested renewal': (copy, ids) => {
    admit(copy, ids);
    copy.clockOffsetMs = 340 * DAY_MS;
    const { directory } = copy;
    const view = verifyFleet(directory.publicKey(), copy.documents);
    const requests = ids.map((id) => ({
      id,
      request: askToRenew(view, { id, secretKey: getKey(id) }, random(32), directory.now()),
    }));
    return () => expect(approveRequests(directory, requests, new Map()).renewed).toEqual(ids);
  },
  'a revocation before admission': (copy, ids) => {
    invite(copy, ids);
    return () => copy.revoke(...ids);
  },
  'an admission after a cancelled invitation': (copy, ids) => {
    invite(copy, ids);
    copy.revoke(...ids);
    return () => admit(copy, ids);
  },
  'a replacement': (copy, ids) => {
    admit(copy, ids);
    return () => {
      copy.revoke(...ids);
      keys.clear();
      admit(copy, ids);
    };
  },
  'a merge of revocations': (copy, ids) => {
    admit(copy, ids);
    const other = copy.copy();
    other.revoke(...ids);
    return () => copy.merge(other.documents);
  },
  'a merge of colliding serial numbers': (copy, ids) => {
    const other = copy.copy();
    const otherIds = ids.map((id) => `other-${id}` as PartyId);
    admit(copy, ids);
    admit(other, otherIds);
    const published = verifyFleet(copy.directory.publicKey(), other.documents);
    return () => mergeParties(copy.directory, published, jest.fn());
  },
};

/** Counts the operations whose cost follows the size of the fleet. */
function countOperations(scenario: Scenario, parties: number): Record<string, number> {
  const change = scenario(original.copy(), listIds(parties));
  const readers = ['findRecord', 'ownRecord', 'certificates', 'document'] as const;
  const spies = readers.map((name) => [name, jest.spyOn(FleetDirectory.prototype, name)] as const);
  const rename = jest.spyOn(fs, 'renameSync');
  change();
  const writes = rename.mock.calls.filter(([, to]) => !/[\\/](parties|invitations)[\\/]/.test(String(to))).length;
  const counts = { writes, ...Object.fromEntries(spies.map(([name, { mock }]) => [name, mock.calls.length])) };
  jest.restoreAllMocks();
  return counts;
}

it.each(Object.entries(SCENARIOS))("accesses the fleet's files a constant number of times in %s", (_, scenario) => {
  const few = countOperations(scenario, 7);
  expect(few.writes).toBeGreaterThan(0);
  expect(countOperations(scenario, 9)).toEqual(few);
});

it('reads the record a constant number of times in secagg routers invite', async () => {
  async function countReads(parties: number): Promise<number> {
    const { path } = original.copy().directory;
    const findRecord = jest.spyOn(FleetDirectory.prototype, 'findRecord').mockClear();
    const options = ['--preapprove', '--coordinator', 'https://coordinator.example', '--dir', path];
    await json('routers', 'invite', ...listIds(parties), ...options);
    return findRecord.mock.calls.length;
  }
  const few = await countReads(7);
  expect(few).toBeGreaterThan(0);
  expect(await countReads(9)).toBe(few);
});

it('approves the other nodes if one cannot receive a certificate', () => {
  const copy = original.copy();
  const { directory } = copy;
  const requests = invite(copy, listIds(5));
  const writeParty = directory.writeParty.bind(directory);
  jest.spyOn(directory, 'writeParty').mockImplementation((id, ...rest) => {
    if (id === 'node-1') throw new SecaggError('invalid', 'no capacity');
    return writeParty(id, ...rest);
  });
  expect(approveRequests(directory, requests, new Map())).toEqual({
    approved: ['node-0', 'node-2', 'node-3', 'node-4'],
    renewed: [],
    warnings: ['cannot approve node-1: no capacity'],
  });
});
