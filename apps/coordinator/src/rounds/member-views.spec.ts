import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { type MemberIndex, type MemberViews, type PartyId } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { ViewSource } from './proofs';

const router = 'router-0' as PartyId;
const header = { body: new Uint8Array([1]), signature: new Uint8Array(64) };
const commitments = new Uint8Array(96).fill(2);
const boxes = [{ encapsulation: new Uint8Array(32).fill(3), ciphertext: new Uint8Array(80).fill(4) }];
const bytes = encodeCanonical({ header, commitments, boxes, ciphertext: new Uint8Array(100_000) });
const round = {
  phase: 'checking',
  headersRoot: new Uint8Array(32),
  headers: [{ header: { router }, signed: header }],
  verified: { config: { cluster: 'c', round: 1 }, epoch: { size: 1 } },
} as unknown as RoundState;

it("caches the members' views of a closed round without ciphertexts", async () => {
  const source = new ViewSource(
    {
      contributions: async function* () {
        yield { router, bytes };
      },
    },
    () => false,
  );
  const { views } = decodeCanonical(await source.views('c/1', round, 0 as MemberIndex)) as MemberViews;
  expect(views).toEqual([{ header, commitments, box: boxes[0] }]);
  const held = [...(await source['loadShown']('c/1')).values()];
  expect(held).toHaveLength(1);
  for (const part of [...held[0].boxes, held[0].rest]) expect(part.buffer.byteLength).toBeLessThan(1000);
});

it('evicts a finished round when the next round is loaded', async () => {
  const over = new Set<string>();
  const read: string[] = [];
  const source = new ViewSource(
    {
      contributions: async function* (key: string) {
        read.push(key);
        yield { router, bytes };
      },
    },
    (key) => over.has(key),
  );
  const show = (key: string) => source.views(key, round, 0 as MemberIndex);
  for (const key of ['c/1', 'c/2', 'c/1', 'c/2']) await show(key);
  expect(read).toEqual(['c/1', 'c/2']);
  over.add('c/1');
  for (const key of ['c/3', 'c/2', 'c/1']) await show(key);
  expect(read).toEqual(['c/1', 'c/2', 'c/3', 'c/1']);
});

it('reads nothing for an invalid member index', async () => {
  const contributions = jest.fn();
  const source = new ViewSource({ contributions }, () => false);
  await expect(source.views('c/1', round, 1 as MemberIndex)).rejects.toMatchObject({ code: 'no_seat' });
  expect(contributions).not.toHaveBeenCalled();
});

it('lists arrivals without retaining their ciphertexts', async () => {
  async function* contributions() {
    yield { router, bytes };
  }
  const open = { ...round, phase: 'collecting', accepted: new Map([[router, {}]]) } as unknown as RoundState;
  const { views } = await new ViewSource({ contributions }, () => false).arrivals('c/1', open, 0 as MemberIndex, 0);
  expect(views).toEqual([{ header, commitments, box: boxes[0] }]);
  for (const part of [views[0].header.body, views[0].commitments, views[0].box.ciphertext])
    expect(part.buffer.byteLength).toBeLessThan(1000);
});
