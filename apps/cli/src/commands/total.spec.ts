/** Tests how `secagg total` detects a malicious parent. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateIdentityKey } from '@secagg/crypto';
import { signTotal, verifyCohortRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type CohortRound, type PartyId } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { cohortRoundMessage, type CohortSums } from '@secagg/schema/internal/messages/total';
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { listen } from '@secagg/test-support/ports';
import { runCli } from '../program';

const now = Date.UTC(2026, 0, 1);
const random = (length: number) => new Uint8Array(randomBytes(length));
const folder = mkdtempSync(join(tmpdir(), 'secagg-cli-total-'));
const key = join(folder, 'authority.pub');
const parent = { id: 'parent' as PartyId, ...generateIdentityKey(random) };
const fleet = new LocalFleet({
  name: 'west',
  routers: 2,
  committee: { size: 1, threshold: 1 },
  random,
  nowMs: now,
  cluster: { unsafe_no_noise: true },
  limits: { unsafeNoNoise: true },
});
let proof: CohortRound;
let sums: CohortSums;
let server: Server;
let url: string;
/** The times and sums that the parent signs, given the request's `without` parameter. */
let totals: (without: string | null) => [number, CohortSums][];

beforeAll(async () => {
  const { coordinator, members, routers } = fleet;
  fleet.startEpoch(now);
  const round = fleet.announce(
    {
      keys: ['m:t'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 2,
      maxParticipants: 2,
      privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1_000_000 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    now,
  );
  for (const router of routers) {
    const vector = new Float64Array(round.config.layout.fields.length);
    router.send(coordinator, round.key, router.contribution(coordinator, round.key, vector, now));
  }
  for (let second = 1; second < 5; second++) runCommittee(coordinator, members, now + 1000 * second);
  members[0].attest(coordinator, round.key);
  const { policy, roster } = fleet.view.documents;
  proof = { v: 1, policy, roster, outcome: attestedOutcomeMessage.decode(coordinator.outcome(round.key, true)) };
  sums = verifyCohortRound(fleet.authority.publicKey, proof);
  writeFileSync(key, `${Buffer.from(fleet.authority.publicKey).toString('hex')}\n`);
  server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://x');
    if (pathname.startsWith('/other/')) {
      response.writeHead(404, { 'content-type': 'application/problem+json' });
      response.end(JSON.stringify({ code: 'not_found', detail: 'no resource exists at this path' }));
      return;
    }
    response.setHeader('content-type', 'application/cbor');
    if (pathname !== '/v1/totals') {
      response.end(cohortRoundMessage.encode(proof));
      return;
    }
    const after = Number(searchParams.get('after'));
    const next = totals(searchParams.get('without')).find(([ms]) => ms > after);
    if (next) response.end(signedMessage.encode(signTotal(parent, ...next)));
    else response.writeHead(204).end();
  });
  url = await listen(server);
});
afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

const check = (...more: string[]): Promise<string> => checkAt(url, ...more);

async function checkAt(location: string, ...more: string[]): Promise<string> {
  const said: string[] = [];
  const say = (text: string) => void said.push(text);
  const parentKey = Buffer.from(parent.publicKey).toString('hex');
  const args = ['total', location, '--parent-key', parentKey, '--authority', `west=${key}`, ...more];
  await runCli(args, { out: say, err: say });
  return said.join('\n');
}

it('detects a round that is counted in two totals', async () => {
  totals = () => [[now, sums]];
  expect(await check()).toContain('VERIFIED 1 total of parent');
  totals = () => [now, now + 1].map((ms) => [ms, sums]);
  expect(await check()).toMatch(/NOT VERIFIED: round 1 of west, .* is in two totals/);
});

it("detects false sums served only to one fleet's nodes", async () => {
  const others = { ...sums, sums: sums.sums.map((sum) => sum + 1) };
  totals = (without) => [[now, without === 'east' ? others : sums]];
  expect(await check()).toContain('VERIFIED 1 total of parent');
  expect(await check('--without', 'east')).toContain('NOT VERIFIED: total');
});

it('explains a URL that does not belong to a parent', async () =>
  expect(await checkAt(`${url}/other`)).toMatch(/not_found: NOT VERIFIED: .*pass the URL of a parent/));
