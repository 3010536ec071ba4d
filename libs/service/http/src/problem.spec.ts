import { type ProblemCode, SecaggError } from '@secagg/schema';
import { problems } from '@secagg/schema/internal/problems';
import { asSecaggError, problemReply } from './problem';

const parseBody = (error: SecaggError): Record<string, unknown> =>
  JSON.parse(problemReply(error).body as string) as Record<string, unknown>;

describe('problems', () => {
  it.each(Object.keys(problems) as ProblemCode[])('maps %s to its status, type and title', (code) => {
    const reply = problemReply(new SecaggError(code, 'what happened', { party: 'router-1', round: 3 }));
    const { status, title } = problems[code];
    expect(reply).toMatchObject({ status, type: 'application/problem+json' });
    expect(parseBody(new SecaggError(code, 'what happened', { party: 'router-1', round: 3 }))).toEqual({
      type: `urn:secagg:problem:${code}`,
      title,
      status,
      detail: 'what happened',
      code,
      party: 'router-1',
      round: 3,
    });
  });

  it('does not let details override the standard members', () => {
    expect(
      parseBody(new SecaggError('duplicate', 'x', { status: 200, code: 'ok', type: 'about:blank' })),
    ).toMatchObject({
      status: 409,
      code: 'duplicate',
      type: 'urn:secagg:problem:duplicate',
    });
  });

  it("hides an unexpected error's message from the client", () => {
    const secret = 'seed 4f6a';
    expect(problemReply(asSecaggError(new TypeError(secret))).body).not.toContain(secret);
    expect(asSecaggError(new TypeError(secret)).code).toBe('internal');
    expect(asSecaggError('thrown text').code).toBe('internal');
  });

  it('sets Retry-After only for retryable errors', () => {
    expect(problemReply(new SecaggError('unavailable', 'x')).headers).toEqual({ 'retry-after': '1' });
    expect(problemReply(new SecaggError('duplicate', 'x')).headers).toBeUndefined();
  });
});
