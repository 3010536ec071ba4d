import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { SecaggError } from '@secagg/schema';
import { NetworkWarnings } from './network-warnings';

const advice = 'check the connection limit';
const DROPPED = new SecaggError('unavailable', 'closed', { unreachable: true, dropped: true, advice });
const REFUSED = new SecaggError('unavailable', 'refused', { unreachable: true, network: 'ECONNREFUSED' });

let nowMs: number;
let warnings: NetworkWarnings;

beforeEach(() => {
  nowMs = 0;
  warnings = new NetworkWarnings(() => nowMs, { warn: () => undefined });
});

function dropVotes(count: number): void {
  for (let index = 0; index < count; index++) warnings.recordRequest('vote', DROPPED);
}

describe('when one kind of request is dropped while others succeed', () => {
  beforeEach(() => {
    dropVotes(1);
    warnings.recordRequest('work');
    dropVotes(1);
  });

  it('tolerates two drops', () => {
    expect(warnings.list()).toEqual([]);
  });

  it('gives the advice to the operator after the third drop', () => {
    dropVotes(1);
    expect(warnings.list()).toMatchObject([{ reason: 'proxy_error', remedies: [{ actor: 'operator', text: advice }] }]);
  });

  it('withdraws the warning once such a request succeeds', () => {
    dropVotes(1);
    warnings.recordRequest('vote');
    expect(warnings.list()).toEqual([]);
  });

  it.each([
    ['a success', () => warnings.recordRequest('vote')],
    ['a refused connection', () => warnings.recordRequest('vote', REFUSED)],
    ['a long pause', () => void (nowMs += WARNING_TTL_MS)],
  ])('counts from zero after %s', (_, interrupt) => {
    interrupt();
    dropVotes(1);
    expect(warnings.list()).toEqual([]);
  });
});

it('does not blame a proxy for drops during an outage', () => {
  dropVotes(10);
  warnings.recordRequest('work');
  expect(warnings.list()).toEqual([]);
});

it.each([
  [500, 'operator'],
  [413, 'node_owner'],
])('gives the advice for the status %i to the %s', (status, actor) => {
  warnings.recordRequest('vote', new SecaggError('unavailable', 'page', { foreign: true, status, advice }));
  expect(warnings.list()).toMatchObject([{ remedies: [{ actor, text: advice }] }]);
});
