import { join } from 'node:path';
import { idsOfPlain } from '@secagg/gateway-formats/rows';
import { Database } from '@secagg/journal/sqlite';
import { unsealed } from '@secagg/node-feature/sealed-rows';
import { useTestFolder } from '../../../../test/support/test-directory';
import { NameHasher } from './name-hasher';
import { observationMigrations, OBSERVATIONS_FILE } from '../observation-migrations';
import { requesterHash } from '../rows/requester-hash';
import { WaitingScores } from './waiting-scores';

const directory = useTestFolder();
const hash = requesterHash(new Uint8Array(32).fill(1));
let database: Database;
beforeEach(() => {
  database = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations);
});
afterEach(() => database.close());

const open = (): WaitingScores => new WaitingScores(database, hash, unsealed);
const take = (scores: WaitingScores, id: string): number | undefined =>
  scores.take(idsOfPlain(id), new NameHasher(hash))?.quality;

function countQueries(scores: WaitingScores): number {
  const all = jest.spyOn(database, 'all');
  for (let i = 0; i < 100; i++) take(scores, `other-${i}`);
  const { length } = all.mock.calls;
  all.mockRestore();
  return length;
}

describe('when a score waits for an unknown request', () => {
  it('costs other reports no query', () => {
    const scores = open();
    scores.add('response:unknown', 1, 0, false);
    expect(countQueries(scores)).toBe(0);
  });

  it('finds the score after a restart, but only once', () => {
    open().add('response:early', 0.5, 0, false);
    const scores = open();
    expect([take(scores, 'early'), take(scores, 'early')]).toEqual([0.5, undefined]);
  });

  it('finds the score after its removal was rolled back', () => {
    const scores = open();
    scores.add('response:early', 0.5, 0, false);
    const removeAndFail = (): void => {
      scores.deleteChunkOlderThan(1);
      scores.trimIndex();
      throw new Error('disk full');
    };
    expect(() => database.transaction(removeAndFail)).toThrow('disk full');
    scores.trimIndex();
    expect(take(scores, 'early')).toBe(0.5);
  });
});

describe('when an earlier release has stored a score', () => {
  beforeEach(() => {
    database.insert('waiting_score', { request: hash('request response:early'), body: '0.25', at_ms: 0 });
  });

  it('finds the score', () => {
    expect(take(open(), 'early')).toBe(0.25);
  });

  it('replaces it with a later score', () => {
    const scores = open();
    scores.add('response:early', 1, 0, false);
    expect(take(scores, 'early')).toBe(1);
  });

  it('stops querying for it once it has expired', () => {
    const scores = open();
    scores.deleteChunkOlderThan(1);
    scores.trimIndex();
    expect(countQueries(scores)).toBe(0);
  });
});
