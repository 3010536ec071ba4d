/** Relays the requests and documents of a malicious coordinator to the maintainer. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CoordinatorClient } from '@secagg/client';
import { createAuthority } from '@secagg/protocol/internal/core/fleet/authority';
import { askToEnrol, askToRenew, invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type EnrolmentRequest, type PartyId } from '@secagg/schema';
import {
  enrolmentRequestMessage,
  type InvitationToken,
  policyMessage,
  rosterMessage,
} from '@secagg/schema/internal/messages/fleet';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { random } from '@secagg/test-support/random';
import { json } from '../../../test/support/secagg';
import { readSecret } from '../../base/files';
import { locateOwnInvitation, readInvitationFile } from '../../invitation-format/invitation-file';
import { FleetDirectory } from '../../fleet-directory/fleet-directory';
import { issueInvitations } from '../membership/invitations';
import { signNextRoster } from '../signing/documents';
import { runPass } from './pass';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const original = join(root, 'fleet');
const INIT = 'fleet init acme --dev --owners several --nodes a,b,c,d,e,f --models small,large';
const id = 'a' as PartyId;
let directory: FleetDirectory;
let token: InvitationToken;
let nowMs: number;

beforeAll(() => json(...INIT.split(' '), '--dir', original));
beforeEach(() => {
  nowMs = Date.now();
  directory = new FleetDirectory(mkdtempSync(join(root, 'copy-')), () => nowMs);
  cpSync(original, directory.path, { recursive: true });
  [token] = readInvitationFile(locateOwnInvitation(original, id)).values();
});
afterAll(() => rmSync(root, { recursive: true }));

/** Runs one pass, and returns whether it changed the policy or the roster. */
async function relay(requests: EnrolmentRequest[], documents = directory.documents()): Promise<boolean> {
  const before = JSON.stringify(directory.documents());
  const ignore = async () => undefined;
  const encoded = requests.map((request) => Buffer.from(enrolmentRequestMessage.encode(request)).toString('base64url'));
  const coordinator = {
    fleet: async () => documents,
    enrolments: async () => encoded.map((request) => ({ request })),
    freshness: ignore,
    signal: ignore,
    latestRound: ignore,
    putFleet: ignore,
    putFreshness: ignore,
  };
  await runPass(directory, coordinator as unknown as CoordinatorClient, { event: jest.fn(), warn: jest.fn() });
  return JSON.stringify(directory.documents()) !== before;
}

const enrol = (invitation = token) => askToEnrol(invitation, random(32));
const readView = () => verifyFleet(directory.publicKey(), directory.documents());
const readCluster = () => directory.policy().clusters[0].cluster;

function readOperator() {
  const { id: name } = directory.onRoster().find(({ roles }) => roles.includes('operator'))!;
  return { id: name, secretKey: readSecret(directory.at('parties', name, 'identity.key')) };
}

it('admits one key for a preapproved invitation', async () => {
  expect([await relay([enrol()]), await relay([enrol()])]).toEqual([true, false]);
});

it.each<[string, () => EnrolmentRequest[]]>([
  ['two keys with one invitation', () => [enrol(), enrol()]],
  ["a request without the invitation's secret", () => [enrol({ ...token, secret: random(32) })]],
  [
    'a cancelled invitation',
    () => {
      directory.cancelInvitations([id]);
      return [enrol()];
    },
  ],
  [
    'an invitation that is not preapproved',
    () => {
      const { invited } = issueInvitations(directory, readOperator(), [{ id, roles: ['router'] }], {
        cluster: readCluster(),
      });
      return [enrol(invited[0].token)];
    },
  ],
  [
    "an invitation from a stolen operator's key",
    () => {
      const fleet = {
        fleet: 'acme',
        organisation: 'acme',
        authorityKey: directory.publicKey(),
        cluster: readCluster(),
      };
      return [
        enrol(
          invite(
            readOperator(),
            { ...fleet, id, roles: ['router'], issuedAtMs: nowMs, notAfterMs: nowMs + DAY_MS },
            random,
          ),
        ),
      ];
    },
  ],
  [
    "a request to replace the operator's key",
    () => {
      nowMs += 340 * DAY_MS;
      return [askToRenew(readView(), readOperator(), random(32), nowMs)];
    },
  ],
])('signs nothing for %s', async (_, createRequests) => {
  expect(await relay(createRequests())).toBe(false);
});

it("replaces a node's key only near its certificate's expiry", async () => {
  const secretKey = random(32);
  await relay([askToEnrol(token, secretKey)]);
  const renew = () => relay([askToRenew(readView(), { id, secretKey }, random(32), nowMs)]);
  expect(await renew()).toBe(false);
  nowMs += 340 * DAY_MS;
  expect(await renew()).toBe(true);
});

describe.each<[string, (serial: number) => unknown]>([
  ['a revocation', () => signNextRoster(directory, [id])],
  ['a revocation that stopped before it signed a roster', (serial) => directory.revoke([serial])],
])('after %s', (_, revoke) => {
  it('readmits the node through no replay, request or renewal', async () => {
    const secretKey = random(32);
    const enrolment = askToEnrol(token, secretKey);
    await relay([enrolment]);
    const before = readView();
    const { serial } = before.certificates.get(id)!;
    revoke(serial);
    async function expectRevokedAfter(request: EnrolmentRequest): Promise<void> {
      await relay([request], before.documents);
      const { certificates, revoked } = readView();
      expect([certificates.get(id)?.serial, revoked.has(serial)]).toEqual([serial, true]);
    }

    await expectRevokedAfter(enrolment);
    await expectRevokedAfter(enrol());
    nowMs += 360 * DAY_MS;
    await expectRevokedAfter(askToRenew(before, { id, secretKey }, random(32), nowMs));
    // The other certificates were renewed, so the revoked one was due too.
    expect(readView().certificates.get(readOperator().id)?.serial).toBeGreaterThan(serial);
  });
});

it('adopts no documents that another key signed', async () => {
  const forger = createAuthority('acme', random);
  const { policy, roster } = readView();
  const documents = {
    policy: signDocument(policyMessage, 'acme', { ...policy, version: policy.version + 1 }, forger.secretKey),
    roster: signDocument(rosterMessage, 'acme', { ...roster, version: roster.version + 1 }, forger.secretKey),
  };
  expect(await relay([], documents)).toBe(false);
});
