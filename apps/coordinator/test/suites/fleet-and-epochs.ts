/** Tests fleet document updates, epoch changes and operator requests. */
import { createHash } from 'node:crypto';
import { type Certificate, SecaggError, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { until } from '@secagg/test-support/wait';
import { request } from 'undici';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpMember, operatorRequest } from '../support/parties';

const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'accepted',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

export function testFleetAndEpochs(store: Store): void {
  describe('fleet documents and epochs', () => {
    const fleet = new CoordinatorFleet({ store, routers: 5, committee: { size: 4, threshold: 2 }, candidates: 5 });
    const first = fleet.documents;
    let running: TestCoordinator;

    beforeAll(async () => {
      running = await TestCoordinator.start(fleet, fleet.config({ epochSetupTimeoutMs: 700 }));
    });
    afterAll(() => running.stop());

    const epochNumber = async () =>
      ((await (await running.client.read('/readyz')).json()) as { epoch: number | null }).epoch;

    it('sets up an epoch with the available candidates, even late ones', async () => {
      // This member takes a seat but never signs, so no epoch that includes it can complete.
      const silent = new HttpMember(fleet.view, fleet.routers[0]);
      silent.ignores.add('sign-epoch');
      const serving = silent.serve(() => running.origin);
      await until(() => silent.state.seats.size > 0);
      // The other candidates arrive late.
      await new Promise((resolve) => setTimeout(resolve, 300));
      const others = fleet.routers.slice(1, 5).map((identity) => new HttpMember(fleet.view, identity));
      const served = others.map((member) => member.serve(() => running.origin));
      await until(async () => (await epochNumber()) !== null);
      expect(await epochNumber()).toBeGreaterThan(1);
      for (const member of [silent, ...others]) member.stop();
      await Promise.all([serving, ...served]);
    });

    it('serves the latest documents and honours If-None-Match', async () => {
      expect(await running.client.fleet()).toEqual(first);
      const etag = (await running.client.read('/v1/fleet')).headers.get('etag') as string;
      expect((await running.client.read('/v1/fleet', { 'if-none-match': etag })).status).toBe(304);
      // Clients compute this ETag themselves, and also send it to released coordinators.
      const signatures = Buffer.concat([first.policy.signature, first.roster.signature]);
      expect(etag).toBe(`"${createHash('sha256').update(signatures).digest('hex')}"`);
      expect(await running.client.fleet({ known: first })).toBe(first);
    });

    it('accepts only newer documents signed by the authority', async () => {
      const newer = fleet.sign();
      await running.client.putFleet(newer);
      await running.client.putFleet(newer);
      expect(await running.client.fleet({ known: first })).toEqual(newer);
      expect(await getErrorCode(running.client.putFleet(first))).toBe('policy');
      const foreign = new CoordinatorFleet({ store, routers: 1, committee: { size: 1, threshold: 1 } });
      foreign.sign();
      expect(await getErrorCode(running.client.putFleet(foreign.sign()))).toBe('bad_signature');
      const tampered = {
        ...newer,
        policy: { ...newer.policy, signature: newer.policy.signature.map((byte, i) => (i === 0 ? byte ^ 1 : byte)) },
      };
      expect(await getErrorCode(running.client.putFleet(tampered))).toBe('bad_signature');
    });

    it('starts an epoch on a policy change or single-use operator request', async () => {
      const before = (await epochNumber()) as number;
      const members = fleet.routers.map((identity) => new HttpMember(fleet.view, identity));
      const served = members.map((member) => member.serve(() => running.origin));
      await until(async () => ((await epochNumber()) as number) > before);
      const signed = operatorRequest(fleet, fleet.operator, { action: 'start-epoch' });
      const current = (await epochNumber()) as number;
      await running.client.startEpoch(signed);
      await until(async () => ((await epochNumber()) as number) > current);
      expect(await getErrorCode(running.client.startEpoch(signed))).toBe('duplicate');
      expect(
        await getErrorCode(
          running.client.startEpoch(operatorRequest(fleet, fleet.routers[0], { action: 'start-epoch' })),
        ),
      ).toBe('wrong_role');
      expect(
        await getErrorCode(
          running.client.startEpoch(
            operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }, Date.now() - 3_600_000),
          ),
        ),
      ).toBe('expired');
      for (const member of members) member.stop();
      await Promise.all(served);
    });

    it('accepts a signed login once and ends it on revocation', async () => {
      const logIn = (signed: Signed) =>
        request(`${running.origin}/v1/session/signed`, {
          method: 'POST',
          headers: { 'content-type': 'application/cbor' },
          body: signedMessage.encode(signed),
        });
      const signed = operatorRequest(fleet, fleet.operator, { action: 'log-in' });
      const { statusCode, headers } = await logIn(signed);
      expect(statusCode).toBe(204);
      const [cookie] = String(headers['set-cookie']).split(';');
      const read = async () =>
        (await request(`${running.origin}/v1/clusters/${fleet.cluster}/routers`, { headers: { cookie } })).statusCode;
      expect(await read()).toBe(200);

      const refusals = [
        signed,
        operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }),
        operatorRequest(fleet, fleet.routers[0], { action: 'log-in' }),
        operatorRequest(fleet, fleet.operator, { action: 'log-in' }, Date.now() - 3_600_000),
      ].map(async (each) => ((await (await logIn(each)).body.json()) as { code: string }).code);
      expect(await Promise.all(refusals)).toEqual(['duplicate', 'invalid', 'wrong_role', 'expired']);

      const { serial } = fleet.view.certificates.get(fleet.operator.id) as Certificate;
      await running.client.putFleet(fleet.sign([serial]));
      expect(await read()).toBe(401);
    });
  });

  describe('polling for work', () => {
    const fleet = new CoordinatorFleet({ store, routers: 1, committee: { size: 1, threshold: 1 } });
    let running: TestCoordinator;
    beforeAll(async () => {
      running = await TestCoordinator.start(fleet);
    });
    afterAll(() => running.stop());

    it('returns pending work immediately, then waits until it changes', async () => {
      const { client } = running;
      const [{ id }] = fleet.routers;
      const reply = await client.work(id, { waitMs: 10_000 });
      expect(reply?.work.items.map(({ kind }) => kind)).toEqual(['seat']);
      expect(await client.work(id, { waitMs: 100, seen: reply?.hash })).toBeUndefined();
      expect((await client.work(id, { waitMs: 0 }))?.hash).toBe(reply?.hash);
      const waiting = client.work(id, { waitMs: 10_000, seen: reply?.hash });
      await client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
      expect((await waiting)?.work.items).toMatchObject([{ kind: 'seat', epoch: 2 }]);
    });

    it('returns no work to an unknown party', async () => {
      expect(await running.client.work('stranger', { waitMs: 50 })).toBeUndefined();
    });

    it('holds an idle poll, and then returns an unacknowledged certificate', async () => {
      const { client } = running;
      const [identity] = fleet.routers;
      const member = new HttpMember(fleet.view, identity);
      const serving = member.serve(() => running.origin);
      await until(async () => (await client.currentEpoch()) !== undefined);
      member.stop();
      await serving;

      const startMs = performance.now();
      const reply = await client.work(identity.id, { waitMs: 300 });
      expect(performance.now() - startMs).toBeGreaterThan(250);
      expect(reply?.work).toMatchObject({ items: [], epoch_certificates: [expect.anything()] });
      expect(await client.work(identity.id, { waitMs: 50, seen: reply?.hash })).toBeUndefined();
      expect((await client.work(identity.id, { waitMs: 50, seen: 'earlier' }))?.hash).toBe(reply?.hash);
    });
  });
}
