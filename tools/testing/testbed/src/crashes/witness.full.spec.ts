import { decisionHash } from '@secagg/protocol/internal/core/round/decision';
import { getOpeningHash } from '@secagg/protocol/internal/core/round/openings';
import { type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  type Answer,
  answerBodyMessage,
  answerMessage,
  receiptMessage,
  voteMessage,
} from '@secagg/schema/internal/messages/round';
import { Witness } from './witness';

const digest = new Uint8Array(32).fill(1);
const path = `/v1/clusters/${'ab'.repeat(16)}/rounds/7`;
const vote = (kind: number) =>
  Buffer.from(voteMessage.encode({ body: new Uint8Array([kind]), member: 1 as never, signature: new Uint8Array(64) }));

describe('Witness', () => {
  let problems: string[];
  let witness: Witness;
  beforeEach(() => {
    problems = [];
    witness = new Witness((problem) => problems.push(problem));
  });

  it('accepts an identical repeated message', () => {
    for (let i = 0; i < 2; i++) witness.onRequest({ method: 'POST', path: `${path}/votes`, body: vote(1) });
    expect(problems).toEqual([]);
  });

  it('detects conflicting votes only within the same round', () => {
    witness.onRequest({ method: 'POST', path: `${path}/votes`, body: vote(1) });
    witness.onRequest({ method: 'POST', path: `${path}1/votes`, body: vote(2) });
    expect(problems).toEqual([]);
    witness.onRequest({ method: 'POST', path: `${path}/votes`, body: vote(2) });
    expect(problems).toEqual(['there are two different versions of the vote of member 1 in round 7']);
  });

  it('allows one answer for each opening of a decision', () => {
    const sendAnswer = (openingHash: Uint8Array, byte: number): void => {
      const inRound = { v: 1, fleet: 'f', cluster: 'ab'.repeat(16), round: 7, epoch_hash: digest, config_hash: digest };
      const hashes = [{ group: 0, piece: 1, hash: new Uint8Array(32).fill(byte) }];
      const body = answerMessage.encode({ ...inRound, member: 1, decision_hash: openingHash, hashes } as Answer);
      const bytes = answerBodyMessage.encode({ answer: { body, signature: new Uint8Array(64) }, pieces: [] });
      witness.onRequest({ method: 'POST', path: `${path}/answers`, body: Buffer.from(bytes) });
    };
    const hash = decisionHash(new Uint8Array([1]));
    witness.onRequest({ method: 'POST', path: `${path}/votes`, body: vote(1) });
    sendAnswer(getOpeningHash(hash, 'presence'), 1);
    sendAnswer(getOpeningHash(hash, 'counts'), 4);
    sendAnswer(hash, 2);
    expect(problems).toEqual([]);
    sendAnswer(getOpeningHash(hash, 'presence'), 3);
    sendAnswer(digest, 2);
    expect(problems).toEqual([
      expect.stringContaining('opening of presence'),
      expect.stringContaining('decision that'),
    ]);
  });

  it('records only the receipts that were actually issued', () => {
    const receipt = (router: string, key = 0): Buffer => {
      const body = receiptMessage.encode({
        v: 1,
        fleet: 'f',
        cluster: 'ab'.repeat(16) as never,
        round: 7 as never,
        config_hash: digest,
        router: router as never,
        coordinator: 'c' as never,
        header_hash: digest,
      });
      const signed: Signed = { body, signature: new Uint8Array(64).fill(key) };
      return Buffer.from(signedMessage.encode(signed));
    };
    const exchange = { method: 'POST', path: `${path}/contributions`, body: Buffer.alloc(0) };
    witness.onResponse(exchange, { status: 201, body: receipt('router-0') });
    // The same receipt, signed after the coordinator rotated its key.
    witness.onResponse(exchange, { status: 200, body: receipt('router-0', 1) });
    expect(problems).toEqual([]);
    witness.onResponse(exchange, { status: 409, body: Buffer.from('{}') });
    expect([...witness.receipts.values()]).toEqual([
      { round: 7, router: 'router-0', headerHash: Buffer.from(digest).toString('hex') },
    ]);
  });
});
