import { SecaggError } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { AuthenticationLog } from './authentication-log';

let lines: object[];
let log: AuthenticationLog;

beforeEach(() => {
  jest.useFakeTimers();
  lines = [];
  const write = (line: unknown): void => void lines.push(line as object);
  log = new AuthenticationLog({ info: write, warn: write }, (party) => party.startsWith('router-'));
});
afterEach(() => void jest.useRealTimers());

const rejectRead = (party: string): void =>
  log.recordRejection(new SecaggError('revoked', 'revoked', { party, read_denied: true }), 'get-work');
const rejectWrite = (party: string): void =>
  log.recordRejection(new SecaggError('revoked', `${party} was revoked`, { party }), 'post-vote');

it('logs a party once in ten minutes', () => {
  for (let minute = 0; minute < 30; minute++) {
    rejectRead('router-0');
    jest.advanceTimersByTime(MINUTE_MS);
  }
  expect(lines).toHaveLength(3);
});

it('limits the number of verified parties', () => {
  for (let index = 0; index < 2000; index++) rejectRead(`router-${index}`);
  expect(lines).toHaveLength(1000);
});

it("treats a write's sender as a claim, and omits unknown names", () => {
  rejectWrite('router-0');
  rejectWrite('invented');
  const line = { operation: 'post-vote', code: 'revoked' };
  expect(lines).toEqual([{ ...line, claimed_party: 'router-0' }, line]);
});

it('logs a verified party after strangers have exhausted their quota', () => {
  for (let index = 0; index < 2000; index++) rejectWrite(`router-${index}`);
  rejectRead('router-0');
  expect(lines.slice(5)).toMatchObject([{ party: 'router-0' }]);
});

it('ignores other errors', () => {
  for (const error of [new SecaggError('no_round', 'no'), new Error('no')]) log.recordRejection(error, 'get-work');
  expect(lines).toEqual([]);
});
