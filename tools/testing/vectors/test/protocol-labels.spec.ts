import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { epochHash } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { decisionHash, headerHash, reportsHash } from '@secagg/protocol/internal/core/round/decision';
import { configHash, groupOf } from '@secagg/protocol/internal/core/round/verified-round';
import { type ClusterHash, type PartyId, type RoundNumber } from '@secagg/schema';

interface File {
  hashes: { name: string; parts: string[]; digest: string }[];
  groups: { epoch_hash: string; cluster: string; round: number; router: string; groups: number; group: number }[];
}
const file = JSON.parse(readFileSync(join(__dirname, '../../../../vectors/messages.json'), 'utf8')) as File;
const bytes = (text: string) => new Uint8Array(Buffer.from(text, 'hex'));

describe('the protocol roles', () => {
  it.each([
    ['config_hash', ([body]) => configHash(body)],
    ['epoch_hash', ([body]) => epochHash(body)],
    ['decision_hash', ([body]) => decisionHash(body)],
    ['header_hash', ([body]) => headerHash({ body: body, signature: new Uint8Array(64) })],
    [
      'reports_hash',
      ([first, signature, second, signature2]) =>
        reportsHash([
          { body: first, signature: signature },
          { body: second, signature: signature2 },
        ]),
    ],
  ] satisfies [string, (parts: Uint8Array[]) => Uint8Array][])('compute %s as in messages.json', (name, hashed) => {
    const found = file.hashes.find((vector) => vector.name === name);
    expect(Buffer.from(hashed((found?.parts ?? []).map(bytes))).toString('hex')).toBe(found?.digest);
  });

  it('assign groups as in messages.json', () => {
    for (const vector of file.groups) {
      const config = {
        cluster: vector.cluster as ClusterHash,
        round: vector.round as RoundNumber,
        groups: vector.groups,
        epoch_hash: bytes(vector.epoch_hash),
      };
      expect(groupOf(config, vector.router as PartyId)).toBe(vector.group);
    }
  });
});
