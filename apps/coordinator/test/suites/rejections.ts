/**
 * Tests that each kind of invalid contribution is rejected with its own code and counted, without affecting the round.
 */
import { request as httpRequest } from 'node:http';
import { generateIdentityKey } from '@secagg/crypto';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type OpenRound, type RoundConfig, SecaggError, type Signed } from '@secagg/schema';
import { contributionMessage, headerMessage, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { request } from 'undici';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpRouter, operatorRequest } from '../support/parties';

const flip = (bytes: Bytes, at = 0): Bytes => bytes.map((byte, i) => (i === at ? byte ^ 1 : byte));

export function testRejections(store: Store): void {
  describe('invalid contributions', () => {
    const fleet = new CoordinatorFleet({
      store,
      preset: 'recommended-exact',
      routers: 8,
      committee: { size: 4, threshold: 2 },
    });
    const expired = fleet.certify('router-expired', ['router'], Date.now() - 1);
    const operatorOnly = fleet.certify('not-a-router', ['operator']);
    const revoked = fleet.certify('router-revoked', ['router']);
    fleet.sign([fleet.lastSerial]);
    fleet.writeDocuments();
    const good = [0, 1, 2, 3, 5].map((i) => new HttpRouter(fleet.view, fleet.routers[i]));
    let running: TestCoordinator;
    let open: OpenRound;
    let bodies: Bytes[];
    let unsent: Bytes;

    beforeAll(async () => {
      running = await TestCoordinator.start(fleet);
      running.startCommittee(4);
      await running.waitForEpoch();
      const { client } = running;
      open = await client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, {
          action: 'start-round',
          cluster: fleet.cluster,
          // The round stays open for all tests until the seventh valid contribution fills it.
          overrides: { max_participants: 7, duration_ms: 600_000 },
        }),
      );
      unsent = new HttpRouter(fleet.view, fleet.routers[4]).build(open, 5);
      bodies = good.map((router) => router.build(open, 5));
      for (const [i, router] of good.entries()) await router.send(client, open, bodies[i]);
    });
    afterAll(() => running.stop());

    const getErrorCode = async (bytes: Bytes, round = 1): Promise<string> => {
      try {
        await running.client.contribute(fleet.cluster, round, bytes, { attempts: 1 });
      } catch (error) {
        if (error instanceof SecaggError) return error.code;
        throw error;
      }
      return 'accepted';
    };

    /** Re-signs the contribution of an unused router with an altered header, and then alters its parts. */
    const altered = (
      change: (parts: ReturnType<typeof contributionMessage.decode>) => void,
      header: object = {},
      identity = fleet.routers[4],
    ): Bytes => {
      const parts = contributionMessage.decode(unsent);
      parts.header = signDocument(
        headerMessage,
        fleet.authority.fleet,
        { ...headerMessage.decode(parts.header.body), router: identity.id, ...header },
        identity.secretKey,
      );
      change(parts);
      return contributionMessage.encode(parts);
    };
    const nothing = () => undefined;

    it.each<[string, () => Bytes, string, number?]>([
      ['invalid CBOR', () => new Uint8Array([0xff, 1, 2]), 'malformed'],
      ['nothing', () => new Uint8Array(0), 'malformed'],
      ['a truncated body', () => bodies[0].slice(0, -1), 'malformed'],
      ['a body with a trailing byte', () => new Uint8Array([...bodies[0], 0]), 'malformed'],
      [
        'a non-canonical encoding',
        () => new Uint8Array([0xb8, bodies[0][0] & 0x1f, ...bodies[0].slice(1)]),
        'not_canonical',
      ],
      [
        'an altered ciphertext',
        () =>
          altered((parts) => {
            parts.ciphertext = flip(parts.ciphertext);
          }),
        'wrong_digest',
      ],
      [
        'a short ciphertext',
        () =>
          altered((parts) => {
            parts.ciphertext = parts.ciphertext.slice(1);
          }),
        'malformed',
      ],
      [
        'an altered commitment',
        () =>
          altered((parts) => {
            parts.commitments = flip(parts.commitments);
          }),
        'wrong_digest',
      ],
      [
        'a missing commitment',
        () =>
          altered((parts) => {
            parts.commitments = parts.commitments.slice(32);
          }),
        'malformed',
      ],
      [
        'an altered box',
        () =>
          altered((parts) => {
            parts.boxes[2] = { ...parts.boxes[2], ciphertext: flip(parts.boxes[2].ciphertext) };
          }),
        'wrong_digest',
      ],
      [
        'an altered encapsulation',
        () =>
          altered((parts) => {
            parts.boxes[1] = { ...parts.boxes[1], encapsulation: flip(parts.boxes[1].encapsulation) };
          }),
        'wrong_digest',
      ],
      [
        'a missing box',
        () =>
          altered((parts) => {
            parts.boxes.pop();
          }),
        'malformed',
      ],
      [
        'an altered header',
        () =>
          altered((parts) => {
            parts.header = { ...parts.header, body: flip(parts.header.body, parts.header.body.length - 1) };
          }),
        'bad_signature',
      ],
      [
        'an altered signature',
        () =>
          altered((parts) => {
            parts.header = { ...parts.header, signature: flip(parts.header.signature) };
          }),
        'bad_signature',
      ],
      ['a router signing for another', () => altered(nothing, { router: fleet.routers[5].id }), 'bad_signature'],
      [
        'an unknown router',
        () =>
          altered(
            nothing,
            {},
            { id: 'stranger' as typeof expired.id, secretKey: generateIdentityKey(random).secretKey },
          ),
        'unknown_party',
      ],
      ['an expired certificate', () => altered(nothing, {}, expired), 'expired'],
      ['a revoked certificate', () => altered(nothing, {}, revoked), 'revoked'],
      ['a certificate without the router role', () => altered(nothing, {}, operatorOnly), 'wrong_role'],
      ['another round', () => altered(nothing, { round: 2 }), 'stale_round'],
      ['another configuration', () => altered(nothing, { config_hash: new Uint8Array(32) }), 'wrong_config'],
      ['another epoch', () => altered(nothing, { epoch_hash: new Uint8Array(32) }), 'wrong_epoch'],
      ['another group', () => altered(nothing, { group: 1 }), 'wrong_group'],
      [
        'a second contribution from a router',
        () => new HttpRouter(fleet.view, fleet.routers[0]).build(open, 5),
        'duplicate',
      ],
      ['an unknown round', () => bodies[0], 'no_round', 99],
    ])('rejects %s', async (_name, make, code, round = 1) => {
      expect(await getErrorCode(make(), round)).toBe(code);
    });

    /** Streams data until the server responds, like a client that ignores the size limit. */
    const flood = (headers: Record<string, string>): Promise<{ status: number; sent: number; body: string }> =>
      new Promise((resolve, reject) => {
        const sending = httpRequest(`${running.origin}/v1/clusters/${fleet.cluster}/rounds/1/contributions`, {
          method: 'POST',
          headers,
          agent: false,
        });
        let sent = 0;
        const timer = setInterval(() => {
          sent += 4096;
          sending.write(Buffer.alloc(4096));
        }, 5);
        const end = (act: () => void) => {
          clearInterval(timer);
          act();
          sending.destroy();
        };
        sending.on('error', (error) => end(() => reject(error)));
        sending.on('response', (reply) => {
          let body = '';
          reply.on('data', (chunk: Buffer) => {
            body += chunk.toString();
          });
          reply.on('end', () => end(() => resolve({ status: reply.statusCode ?? 0, sent, body })));
        });
      });

    it('rejects an oversized Content-Length without reading the body', async () => {
      const { status, body } = await flood({ 'content-length': String(16 * 1024 * 1024) });
      expect(status).toBe(413);
      expect(JSON.parse(body)).toMatchObject({ type: 'urn:secagg:problem:too_large', status: 413, code: 'too_large' });
    });

    it('cuts off a chunked body at the limit', async () => {
      const { status, sent } = await flood({ 'transfer-encoding': 'chunked' });
      expect(status).toBe(413);
      expect(sent).toBeLessThan(1024 * 1024);
    });

    it('returns the same receipt for concurrent identical contributions', async () => {
      const url = `${running.origin}/v1/clusters/${fleet.cluster}/rounds/1/contributions`;
      const router = new HttpRouter(fleet.view, fleet.routers[6]);
      const bytes = router.build(open, 5);
      const replies = await Promise.all([1, 2, 3].map(() => request(url, { method: 'POST', body: bytes })));
      const receipts = await Promise.all(
        replies.map(async (reply) => Buffer.from(await reply.body.arrayBuffer()).toString('hex')),
      );
      expect(replies.map((reply) => reply.statusCode).sort()).toEqual([200, 200, 201]);
      expect(new Set(receipts).size).toBe(1);
    });

    it('counts rejections by reason and publishes the valid contributions', async () => {
      const last = new HttpRouter(fleet.view, fleet.routers[7]);
      await last.send(running.client, open, last.build(open, 5));
      expect((await running.client.roundStatus(fleet.cluster, 1, { waitMs: 20_000 }))?.phase).toBe('published');
      expect((await running.client.signal(fleet.cluster))?.signal).toMatchObject({
        participant_count: 7,
        reward_signals: { 'm1:t1': { total_samples: 35 } },
      });
      let text = '';
      // The coordinator counts a round only after it has stored the signal and reloaded the scores.
      await until(async () => {
        text = await running.client.readMetrics();
        return /^federated_rounds_completed_total\{.*\} [1-9]/m.test(text);
      });
      const count = (name: string) =>
        Number(new RegExp(`^${name.replace(/[{}]/g, '\\$&')} (\\d+)`, 'm').exec(text)?.[1]);
      expect(count('secure_agg_failures_total{reason="unauthorized"}')).toBe(5);
      expect(count('secure_agg_failures_total{reason="expired"}')).toBe(1);
      expect(count('secure_agg_failures_total{reason="revoked"}')).toBe(1);
      expect(count('secure_agg_failures_total{reason="duplicate"}')).toBe(1);
      expect(count('secure_agg_failures_total{reason="validation_error"}')).toBe(16);
      expect(count('secure_agg_failures_total{reason="stale_round"}')).toBe(3);
      expect(count('federation_failed_authentications_total')).toBe(7);
      expect(count('federation_malformed_messages_total')).toBe(10);
      expect(count(`federated_reward_batches_total{cluster="${fleet.cluster}"}`)).toBe(7);
      expect(count(`federated_rounds_completed_total{cluster="${fleet.cluster}"}`)).toBe(1);
      expect(count(`secure_agg_participants{cluster="${fleet.cluster}"}`)).toBe(7);
      expect(text).not.toMatch(/router-\d/);
    });

    it('rejects new contributions after the round but repeats earlier receipts', async () => {
      expect(await getErrorCode(altered(nothing))).toBe('stale_round');
      await good[0].send(running.client, open, bodies[0]);
    });

    it('rejects forged announcements and ignores one that it already knows', async () => {
      const { client } = running;
      const config = roundConfigMessage.decode(open.announcement.body);
      const later = { ...config, round: 1000 as RoundConfig['round'] };
      const told = async (announcement: Signed) => {
        try {
          await client.remind(announcement, { attempts: 1 });
        } catch (error) {
          return (error as SecaggError).code;
        }
        return 'noted';
      };
      const { secretKey } = fleet.routers[0];
      expect(await told(signDocument(roundConfigMessage, config.fleet, later, secretKey))).toBe('bad_signature');
      expect(await told({ ...open.announcement, body: roundConfigMessage.encode(later) })).toBe('bad_signature');
      expect(await told({ body: new Uint8Array(9), signature: new Uint8Array(64) })).toBe('bad_signature');
      expect(await told(open.announcement)).toBe('noted');
      expect((await client.latestRound(fleet.cluster))?.phase).toBe('published');
      const text = await running.client.readMetrics();
      expect(text).toContain('federation_failed_authentications_total 10\n');
    });
  });
}
