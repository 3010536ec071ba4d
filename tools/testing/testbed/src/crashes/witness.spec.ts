import { receiptMessage, type Signed, signedMessage, voteMessage } from '@secagg/schema';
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
