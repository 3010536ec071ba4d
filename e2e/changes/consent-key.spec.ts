/** Tests who can consent at one node, whose settings are variables, as in a container. */
import { RouterNodeClient } from '@secagg/client';
import { atRest } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { createNodeOwner } from '@secagg/testbed/node-owner';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { random } from '@secagg/test-support/random';
import { secagg } from '../../apps/cli/test/support/secagg';
import { NodeFleet } from '../../apps/router-node/test/support/fleet';
import { TestNode } from '../../apps/router-node/test/support/test-node';

const TOKEN = 'the-token-of-the-gateway';
const fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
const [identity, neighbour] = fleet.routers;
const storeKey = random(32);
const { env: originalVariables } = process;
let variables: Record<string, string>;
let node: TestNode;
let gateway: RouterNodeClient;
let version: number;
let maxAgeMs = 86_400_000;

const needsConsent = async (): Promise<boolean> =>
  (await gateway.status()).due.some(({ reason }) => reason === 'terms_weakened');

const postConsent = (headers: Record<string, string> = {}): Promise<Response> =>
  fetch(`${node.url}/v1/consent`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${TOKEN}`, ...headers },
    body: JSON.stringify({ policy_version: version }),
  });

function accept(changes: Record<string, string> | undefined, ...args: string[]): ReturnType<typeof secagg> {
  process.env = { ...originalVariables, ...(changes && { ...variables, SECAGG_PORT: String(node.port), ...changes }) };
  return secagg('privacy', 'accept', String(version), ...args);
}

beforeAll(async () => {
  const sealed = sealIdentityKey(atRest(storeKey, random), identity.secretKey, identity.id);
  const unreachablePort = Number(new URL(await claimUnreachableUrl()).port);
  const { SECAGG_STORE_KEY_FILE: _file, ...settings } = fleet.environment(identity.id, unreachablePort, {
    SECAGG_IDENTITY_KEY_FILE: fleet.write('sealed.key', sealed, 0o600),
    SECAGG_STORE_KEY: Buffer.from(storeKey).toString('hex'),
    SECAGG_TOKEN_FILE: fleet.write('token', TOKEN, 0o600),
  });
  variables = settings;
  node = await TestNode.start({ ...variables });
  gateway = new RouterNodeClient({ url: node.url, token: TOKEN });
  await gateway.putFleet(fleet.documents);
});
beforeEach(async () => {
  await gateway.putFleet(fleet.switchPolicy({ freshness: { max_age_ms: (maxAgeMs += 1000), grace_ms: 0 } }));
  ({ version } = fleet.view.policy);
  expect(await needsConsent()).toBe(true);
});
afterEach(() => {
  process.env = originalVariables;
});
afterAll(async () => {
  await gateway.close();
  await node.stop();
  fleet.remove();
});

describe("with only the gateway's token", () => {
  it('rejects consent', async () => {
    expect(await (await postConsent()).json()).toMatchObject({ status: 403, code: 'wrong_role' });
    expect(await needsConsent()).toBe(true);
  });

  it("rejects a signature by another node's key", async () => {
    const owner = createNodeOwner({ ...neighbour, id: identity.id });
    await expect(gateway.acceptPolicy(version, { owner })).rejects.toMatchObject({ code: 'wrong_role' });
    expect(await needsConsent()).toBe(true);
  });

  it("rejects a copy of the owner's request", async () => {
    const owner = createNodeOwner(identity);
    const sign = jest.fn(owner.sign);
    await gateway.acceptPolicy(version, { owner: { ...owner, sign } });
    const proof = Buffer.from((sign.mock.results[0].value as Uint8Array[])[0]).toString('base64url');
    expect((await postConsent({ 'secagg-owner-proof': proof })).status).toBe(403);
  });

  it('names the missing option in the client', async () => {
    await expect(gateway.acceptPolicy(version, undefined as never)).rejects.toThrow('pass the option owner');
  });
});

it('lets the owner repeat a request concurrently', async () => {
  const owner = createNodeOwner(identity);
  await Promise.all([1, 2].map(() => gateway.acceptPolicy(version, { owner })));
  expect(await needsConsent()).toBe(false);
});

describe('secagg privacy accept', () => {
  it("consents with the node's variables", async () => {
    expect(await accept({})).toMatchObject({ status: 0, err: '' });
    expect(await needsConsent()).toBe(false);
  });

  it.each([
    ['the store key is missing', { SECAGG_STORE_KEY: '' }],
    ['the key file is missing', { SECAGG_IDENTITY_KEY_FILE: fleet.at('missing.key') }],
    ['there is no local node', undefined],
  ])('explains what it needs if %s', async (_name, changes) => {
    const { status, err } = await accept(changes, node.url, '--token-file', fleet.at('token'));
    expect([status, err]).toEqual([1, expect.stringMatching(/needs the node's identity key.*acceptPolicyVersion/)]);
    expect(await needsConsent()).toBe(true);
  });
});
