/**
 * Tests forged outcomes: aborts that were not decided and results that do not belong to the round. A real node settles
 * only on proof. Also tests that a member accepts an abort request only with the coordinator's signature.
 */
import './support/without-checks';
import { type LogLine } from '@secagg/fixtures/logged-process';
import { auditTranscript } from '@secagg/protocol';
import { verifyReceiptEvidence } from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { roundBinding, roundKey, type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type Bytes, type Decision, type Transcript, transcriptMessage } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { contributionMessage, voteBodyMessage, voteMessage } from '@secagg/schema/internal/messages/round';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { eventually } from '@secagg/test-support/wait';
import { type Attack, expectLayers, quietly } from './support/attack';
import { keystreamSum, openSum } from './support/open-sum';
import {
  about,
  readBody,
  HONEST,
  requireSent,
  RejectedError,
  type MemberReply,
  AttackHarness,
  VICTIM,
} from './support/attack-harness';
import { empties } from './support/rounds';

let harness: AttackHarness;
beforeAll(async () => {
  harness = await AttackHarness.create({ hasLocalVictim: true });
});
afterEach(() => {
  harness.answer = () => false;
});
afterAll(() => harness.stop());

async function victimsRound(): Promise<VerifiedRound> {
  await harness.victimObserves(3);
  return harness.openRound();
}

/** Waits for the victim to settle the round and returns its state. Throws if the victim rejects the outcome. */
async function settled(
  { round }: { readonly round: number },
  from: number,
): Promise<{ state: string; waiting: number }> {
  const node = harness.node(VICTIM);
  const findRejection = () =>
    node.log
      .slice(from)
      .find((line) => line.msg === 'the outcome of the round could not be verified' && line.round === round);
  const read = async () => {
    const { participations, observations } = await node.client.status();
    return {
      state: participations.find((entry) => entry.round === round)?.state ?? 'none',
      waiting: observations.waiting,
    };
  };
  await eventually(
    'an outcome',
    async () => findRejection() !== undefined || ['aborted', 'included', 'left_out'].includes((await read()).state),
  );
  const line: LogLine | undefined = findRejection();
  if (line) throw new RejectedError(line);
  return read();
}

/** Reports the round as aborted with this decision as proof. Returns true if the victim requeues its observations. */
async function claimAborted(round: VerifiedRound, decision: Decision): Promise<boolean> {
  const { cluster, round: number } = round.config;
  const from = harness.node(VICTIM).log.length;
  harness.answer = (url, _request, response) => {
    if (url.pathname !== `/v1/clusters/${cluster}/rounds/${number}`) return false;
    response
      .writeHead(200)
      .end(roundStatusMessage.encode({ cluster, round: number, phase: 'aborted', contributions: 1, decision }));
    return true;
  };
  const { state, waiting } = await settled({ round: number }, from);
  return state === 'aborted' && waiting > 0;
}

/** Collects the honest members' votes into a valid abort decision. */
async function abortedByAll(round: VerifiedRound): Promise<Decision> {
  const votes = await Promise.all(
    HONEST.map(async (id) =>
      voteMessage.decode(
        requireSent(await harness.ask(id, { kind: 'abort', ...about(round), request: harness.abortRequest(round) })),
      ),
    ),
  );
  return {
    body: votes[0].body,
    votes: votes.map(({ member, signature }) => ({ member, signature })).sort((a, b) => a.member - b.member),
  };
}

const aborts: Record<string, Attack> = {
  'an abort that the accomplice alone decided': {
    layers: ['decision.quorum'],
    run: async () => {
      const round = await victimsRound();
      const body = voteBodyMessage.encode({ ...roundBinding(round), kind: 'abort', reason: 'policy' });
      const { member, signature } = harness.accompliceVote(round, body);
      return claimAborted(round, { body, votes: [{ member, signature }] });
    },
  },
  'the abort of another round': {
    layers: ['vote.signed'],
    run: async () => {
      const decision = await abortedByAll(await victimsRound());
      return claimAborted(await victimsRound(), decision);
    },
  },
  'a ready decision presented as an abort': {
    layers: ['decision.kind'],
    run: async () => {
      const round = await victimsRound();
      harness.show(round, [harness.getContribution(round), ...empties(round, harness.others(harness.minimum - 1))]);
      const proposal = harness.propose(round, [
        ...(await harness.reports(round)),
        harness.falseReport(round, () => true),
      ]);
      return claimAborted(round, harness.decision(round, await harness.votes(round, proposal, HONEST)));
    },
  },
};

it.each(Object.entries(aborts))('does not requeue observations for %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

/** Returns true if the member voted to abort the round, after which it can never vote otherwise. */
const votesToAbort = (round: VerifiedRound, reply: MemberReply): boolean => {
  const vote = voteBodyMessage.decode(voteMessage.decode(requireSent(reply)).body);
  return vote.kind === 'abort' && vote.round === round.config.round;
};

const requests: Record<string, Attack> = {
  'an unsigned abort request': {
    layers: ['abort.signed'],
    run: async () => {
      const round = await victimsRound();
      return votesToAbort(round, await harness.ask('router-0', { kind: 'abort', ...about(round) }));
    },
  },
  'an abort request replayed from an earlier round': {
    layers: ['abort.signed'],
    run: async () => {
      const before = await victimsRound();
      const round = await victimsRound();
      const request = harness.abortRequest(before);
      return votesToAbort(round, await harness.ask('router-0', { kind: 'abort', ...about(round), request }));
    },
  },
};

it.each(Object.entries(requests))('casts no vote for %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});

/** Runs an honest round but tampers with the victim's transcript. Returns true if the victim accepts a wrong result. */
async function publish(tamper: (transcript: Transcript, round: VerifiedRound) => Transcript): Promise<boolean> {
  const from = harness.node(VICTIM).log.length;
  await harness.victimObserves(3);
  return harness.honestly(async () => {
    const round = harness.announceWith(harness.minimum - 1);
    const { key } = round;
    harness.answer = (url, _request, response) => {
      if (url.pathname !== `/v1/clusters/${round.config.cluster}/rounds/${round.config.round}/transcript`) return false;
      response.writeHead(200).end(transcriptMessage.encode(tamper(harness.coordinator.local.transcript(key), round)));
      return true;
    };
    const { state } = await settled(round.config, from);
    expect([state, harness.coordinator.round(key).phase, roundKey(round.config.cluster, round.config.round)]).toEqual([
      'included',
      'published',
      key,
    ]);
    const audited = auditTranscript(harness.fleet.authority.publicKey, harness.coordinator.local.transcript(key));
    if (audited.kind !== 'opened') throw new Error('the round was aborted');
    const served = await harness.node(VICTIM).client.signal();
    // A lattice sum does not decode under a wrong key, so the victim then treats a good result as implausible.
    const isWithheld = served?.newer_implausible?.round === round.config.round;
    return isWithheld || JSON.stringify(served?.details) !== JSON.stringify(publishedResult(audited).details);
  });
}

/** Changes the first word, which counts requests, by one unit. */
const bumped = (words: Bytes): Bytes => words.map((byte, i) => (i === 0 ? byte ^ 1 : byte));

const results: Record<string, Attack> = {
  'a sum that is off by one': {
    layers: ['sum.recomputed'],
    run: () =>
      publish(({ sums: [{ group, words }], ...rest }) => ({ ...rest, sums: [{ group, words: bumped(words) }] })),
  },
  'altered keystreams with a matching sum': {
    layers: ['piece.agreed'],
    run: () =>
      publish(({ sums: [sum], pieces: [piece, ...pieces], ...rest }, round) => {
        const changed = [{ ...piece, words: bumped(piece.words) }, ...pieces];
        const ciphertexts = rest.contributions.flatMap(({ ciphertext }) => (ciphertext ? [ciphertext] : []));
        const keystreams = keystreamSum(
          round,
          changed.map(({ words }) => words),
        );
        return {
          ...rest,
          pieces: changed,
          sums: [{ ...sum, words: openSum(round, ciphertexts, keystreams).toPacked() }],
        };
      }),
  },
};

/** Drops the victim's contribution after issuing a receipt. Returns true if the victim obtains no evidence. */
async function drop(): Promise<boolean> {
  const from = harness.node(VICTIM).log.length;
  await harness.victimObserves(3);
  return harness.honestly(async () => {
    const announced = harness.announce();
    const { key, config } = announced;
    harness.contributeZeros(announced, harness.minimum);
    harness.answer = (url, request, response) => {
      if (url.pathname !== `/v1/clusters/${config.cluster}/rounds/${config.round}/contributions`) return false;
      void readBody(request).then((bytes) => {
        const { header } = contributionMessage.decode(bytes);
        response.writeHead(201).end(signedMessage.encode(harness.receiptFor(header)));
      });
      return true;
    };
    const node = harness.node(VICTIM);
    await eventually("the victim's receipt", () =>
      node.log.some(({ msg, round }) => msg === 'contribution acknowledged' && round === config.round),
    );
    await harness.coordinator.closeRound(key, harness.minimum);
    expect((await settled(config, from)).state).toBe('left_out');
    const proofs = (await node.client.evidence()).evidence.filter(
      (entry) => entry.kind === 'receipt-not-honoured' && entry.round === config.round,
    );
    for (const { path } of proofs) {
      expect(
        verifyReceiptEvidence(harness.fleet.authority.publicKey, await node.client.evidenceAt(path as string)),
      ).toMatchObject({ how: 'absent', router: VICTIM, round: config.round });
    }
    const alarms = node.log
      .slice(from)
      .filter(({ level, msg }) => level === 50 && String(msg).includes('acknowledged this contribution'));
    expect(alarms).toHaveLength(proofs.length);
    return proofs.length === 0;
  });
}

it('proves that a contribution was dropped after its receipt', async () => {
  await expectLayers(harness, { layers: [quietly('receipt.honoured')], run: drop });
});

it.each(Object.entries(results))('rejects %s', async (_name, attack) => {
  await expectLayers(harness, attack);
});
