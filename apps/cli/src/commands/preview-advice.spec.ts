import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatLog, type GeneratedCall, generateCalls, type LogShape } from '@secagg/sandbox/generated-log';
import { json, secagg } from '../../test/support/secagg';
import { type Preview } from '../preview/report';

jest.setTimeout(120_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-advice-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

let files = 0;
function save(calls: Iterable<GeneratedCall>): string {
  const path = join(directory, `log-${files++}.csv`);
  writeFileSync(path, [...formatLog(calls)].join(''));
  return path;
}

const generate = (shape: Partial<LogShape>): GeneratedCall[] => [
  ...generateCalls({ seed: 2, calls: 2000, days: 2, models: { m: 1 }, tasks: { t: 1 }, scoredShare: 0, ...shape }),
];
/** These specs cover single rounds, and preview-carry.spec.ts the second attempts. */
const SINGLE_ROUNDS = ['--carry', 'off'];
const preview = async (...args: string[]): Promise<Preview> =>
  (await json('preview', ...args, ...SINGLE_ROUNDS, '--json')) as unknown as Preview;

describe('when quiet pairs stay encrypted', () => {
  let path: string;
  let report: Preview;
  let text: string;
  beforeAll(async () => {
    path = save(generate({ models: { m: 0.76, n: 0.12, o: 0.12 }, tasks: { t: 0.9, u: 0.1 } }));
    report = await preview(path);
    text = (await secagg('preview', path, ...SINGLE_ROUNDS)).out;
  });

  it('lists a larger fleet last, even if it helps most', () => {
    const [last] = report.changes.slice(-1);
    expect([last.kind, report.changes.length > 1]).toEqual(['more_routers', true]);
    expect(last.published_pairs).toBe(Math.max(...report.changes.map((change) => change.published_pairs)));
  });

  it('states what --owners one would publish', async () => {
    const { published_pairs: published, requests, one_owner: again } = await preview(path, '--owners', 'one');
    expect(published).toBeGreaterThan(report.published_pairs);
    expect([report.one_owner, again]).toMatchObject([{ published_pairs: published, requests }, undefined]);
  });

  it('lists only the protections that one owner would give up', async () => {
    expect(report.one_owner?.gives_up.join(' ')).toMatch(/can read the totals.* instead of 2,500.* limited to 250/);
    const limited = await preview(path, '--requests-per-pair', '2500');
    expect(limited.one_owner?.gives_up.join(' ')).not.toContain('can invent');
  });

  it('starts with the conclusion', () =>
    expect(text.split('\n\n')[0]).toMatch(
      /^Preview .*\n- Published: [^]*\n- Quality: [^]*\n- Best change: [^]*\n- If one organisation [^]*gives up/,
    ));

  it('prints only the commands of the fleet and the best change', () =>
    expect(text.match(/secagg fleet init .*/g)).toEqual([report.command, report.changes[0].command]));
});

describe.each([
  ['round', []],
  ['week', ['--owners', 'one']],
])('when a quality needs more scores per %s', (per, options) => {
  const calls = generate({});
  /** Each of the six routers has this many scores, which are spread evenly over both rounds. */
  const saveWithScores = (scores: number): string => {
    const isScored = (i: number): boolean => (i * scores) % calls.length < scores;
    return save(calls.map((call, i) => ({ ...call, quality: isScored(i) ? 1 : undefined })));
  };
  const spans = per === 'round' ? 2 : 1;

  it('states a number of scores that publishes it', async () => {
    const { missing_quality: missing } = await preview(saveWithScores(10), ...options);
    expect(missing).toMatchObject({ pairs: 1, per, closest: { key: 'm:t', scores: 60 / spans, routers: 6 } });
    // Exactly at the threshold of a round, the noise decides.
    const enough = Math.ceil((spans * (per === 'round' ? 1.3 : 1) * missing!.scores_needed) / 6);
    const scored = await preview(saveWithScores(enough), ...options);
    expect([scored.missing_quality, scored.measure_shares.quality]).toEqual([undefined, 1]);
    expect((await preview(saveWithScores(enough >> 1), ...options)).measure_shares.quality).toBe(0);
  });
});
