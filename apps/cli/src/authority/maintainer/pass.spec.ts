import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CoordinatorClient } from '@secagg/client';
import { generateIdentityKey } from '@secagg/crypto';
import { systemRandom } from '@secagg/host/identity-file';
import { askToEnrol, BACKDATED_MS } from '@secagg/protocol/internal/core/fleet/enrolment';
import { enrolmentRequestMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { json } from '../../../test/support/secagg';
import { readJson } from '../../base/files';
import { locateOwnInvitation, readInvitationFile } from '../../invitation-format/invitation-file';
import { FleetDirectory } from '../../fleet-directory/fleet-directory';
import { runPass } from './pass';
import { readStatement } from '../signing/renewals';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const original = join(root, 'fleet');
const INIT = 'fleet init acme --dev --owners several --nodes a,b,c,d,e,f,g,h --models small,large';
beforeAll(() => json(...INIT.split(' '), '--dir', original));
afterAll(() => rmSync(root, { recursive: true }));

/** Runs one pass on a copy of the fleet, while the coordinator relays the request of node `a`. */
async function runPassAfter(days: number) {
  const nowMs = Date.now() + days * DAY_MS;
  const directory = new FleetDirectory(join(root, `day-${days}`), () => nowMs);
  cpSync(original, directory.path, { recursive: true });
  const [token] = readInvitationFile(locateOwnInvitation(original, 'a')).values();
  const request = enrolmentRequestMessage.encode(askToEnrol(token, generateIdentityKey(systemRandom).secretKey));
  const coordinator = {
    fleet: async () => directory.documents(),
    freshness: async () => directory.freshness(),
    enrolments: async () => [{ request: Buffer.from(request).toString('base64url') }],
    signal: async () => undefined,
    latestRound: async () => undefined,
    putFleet: async () => undefined,
    putFreshness: async () => undefined,
  };
  const events: string[] = [];
  const warnings: string[] = [];
  await runPass(directory, coordinator as unknown as CoordinatorClient, {
    event: (text) => void events.push(text),
    warn: (text) => void warnings.push(text),
  });
  return { directory, nowMs, events, warnings };
}

describe("when the directory's clock is ahead of the system's", () => {
  it('dates an admission by that clock', async () => {
    const { directory, nowMs, events } = await runPassAfter(1);
    expect(events).toContain('approved a');
    expect(directory.onRoster().find(({ id }) => id === 'a')?.not_before_ms).toBe(nowMs - BACKDATED_MS);
  });

  it('expires invitations by that clock', async () => {
    const { events, warnings } = await runPassAfter(100);
    expect(events).toEqual(['signed freshness']);
    expect(warnings).toContainEqual(expect.stringMatching(/^rejected the request of a: .*expired/));
    expect(warnings).toContainEqual(expect.stringContaining('has 0 invited or certified'));
  });

  it('renews the documents by that clock', async () => {
    const { directory, nowMs, events } = await runPassAfter(360);
    expect(events).toEqual(expect.arrayContaining(['renewed coordinator', 'renewed policy', 'renewed roster']));
    const signed = [
      directory.policy(),
      rosterMessage.decode(directory.documents().roster.body),
      readStatement(directory),
    ];
    expect(signed.map((document) => document?.issued_at_ms)).toEqual([nowMs, nowMs, nowMs]);
    const history = readJson(directory.at('spending-history.json')) as { superseded: { until_ms: number }[] };
    expect(history.superseded.at(-1)?.until_ms).toBeGreaterThan(nowMs);
  });
});
