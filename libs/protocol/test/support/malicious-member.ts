/**
 * The coordinator calls that a malicious member can intercept, in order to replace its messages with others signed by
 * its real keys.
 */
import {
  type AnswerBody,
  type Bytes,
  type Report,
  SecaggError,
  type Signed,
  type Vote,
  type VoteBody,
} from '@secagg/schema';
import {
  type Answer,
  answerBodyMessage,
  answerMessage,
  reportMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { signMessage } from '@secagg/crypto';
import { signDocument } from '../../src/core/wire/documents';
import { type LocalCoordinator } from '../../src/local/local-coordinator';
import { type LocalMember } from '../../src/local/local-member';
import { type Work } from './scenario';

type Lies = Partial<
  Pick<
    LocalCoordinator,
    'takeReport' | 'takeVote' | 'takeTransfer' | 'takeAnswer' | 'takeSeat' | 'takeEpochSignature' | 'views'
  >
>;

export class MaliciousMember implements Work {
  /** The codes with which the member's messages were rejected. */
  readonly refused: string[] = [];

  constructor(
    readonly member: LocalMember,
    private readonly lies: (coordinator: LocalCoordinator, liar: MaliciousMember) => Lies,
  ) {}

  work(coordinator: LocalCoordinator, nowMs: number): void {
    const lies: Record<PropertyKey, unknown> = { ...this.lies(coordinator, this) };
    const front = new Proxy(coordinator, {
      get: (target, name) => {
        if (name in lies) return lies[name];
        const value: unknown = Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
    try {
      this.member.work(front, nowMs);
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      this.refused.push(error.code);
    }
  }

  get voteSecret(): Bytes {
    return getVoteSecret(this.member);
  }

  answer(
    body: AnswerBody,
    change: (answer: Answer, body: AnswerBody) => { answer?: Partial<Answer>; pieces?: AnswerBody['pieces'] },
  ): Bytes {
    const honest = answerMessage.decode(body.answer.body);
    const { answer, pieces } = change(honest, body);
    return answerBodyMessage.encode({
      answer: signDocument(answerMessage, 'local', { ...honest, ...answer }, this.voteSecret),
      pieces: pieces ?? body.pieces,
    });
  }

  report(signed: Signed, change: (report: Report) => Partial<Report>): Signed {
    const honest = reportMessage.decode(signed.body);
    return signDocument(reportMessage, 'local', { ...honest, ...change(honest) }, this.voteSecret);
  }

  vote(vote: Vote, body: VoteBody): Vote {
    const bytes = voteBodyMessage.encode(body);
    return {
      body: bytes,
      member: vote.member,
      signature: signMessage(this.voteSecret, { type: voteBodyMessage.type, fleet: 'local' }, bytes),
    };
  }
}

/** Returns the secret vote key of a member's latest seat, which its accomplices also know. */
export function getVoteSecret(member: LocalMember): Bytes {
  const seat = [...member.state.seats.values()].at(-1);
  if (!seat?.secrets) throw new Error('the member has no seat');
  return seat.secrets.voteSecret;
}
