import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type Recommendation } from '@secagg/comparison/report-schema';
import {
  createCompletion,
  createPayload,
  createQuestion,
  MOCK_KEY,
  type MockGateway,
  startMockGateway,
} from '@secagg/test-support/mock-gateway';
import { secagg } from './support/secagg';

type Result = Recommendation & { spent_usd: number; report: string };

describe('secagg compare', () => {
  let mock: MockGateway;
  let file: string;
  const writeRows = (count: number, createRow: (index: number) => object) =>
    writeFileSync(file, Array.from({ length: count }, (_, i) => JSON.stringify(createRow(i))).join('\n'));
  const run = (...extra: string[]) =>
    secagg(
      'compare',
      file,
      '--gateway',
      mock.url,
      ...'--default usual --candidates worse,better,unknown --judge judge --max-usd $5'.split(' '),
      ...extra,
    );
  const compare = async (...extra: string[]) => JSON.parse((await run('--json', ...extra)).out) as Result;
  const replyAs = (model: string, reply: Awaited<ReturnType<NonNullable<MockGateway['override']>>>) => {
    mock.override = ({ body }) => (body.model === model ? reply : undefined);
  };

  beforeEach(async () => {
    process.env.SECAGG_GATEWAY_KEY = MOCK_KEY;
    mock = await startMockGateway();
    file = join(mkdtempSync(join(tmpdir(), 'compare-')), 'prompts.jsonl');
    writeRows(120, (i) => ({ prompt: `${createQuestion(i)} <script>` }));
  });
  afterEach(() => mock.close());

  it('recommends the cheapest model that is better', async () => {
    const result = await compare();
    expect(result.summary).toMatch(/^Switch from usual to better\. It costs 75% less, and won \d+, lost 0/);
    expect(result.notes).toEqual(['Not tested, because the price is unknown: unknown.']);
    expect(result.spent_usd).toBeCloseTo(mock.billedUsd, 8);
  });

  it('writes a private report with escaped prompts and both answers', async () => {
    const { report } = await compare();
    const html = readFileSync(report, 'utf8');
    expect(html).toMatch(/<svg[^]*answer of usual: WRONG[^]*answer of better: RIGHT[^]*I checked both/);
    expect(html).not.toMatch(/<script|https?:/);
    expect(statSync(report).mode & 0o777).toBe(0o600);
  });

  it('lists every comparison in the report', async () => {
    const { report, tested } = await compare();
    const html = readFileSync(report, 'utf8');
    expect(html.match(/<details/g)).toHaveLength(tested[0].comparisons + tested[1].comparisons);
    expect(html.match(/<details class="win"/g)).toHaveLength(tested[0].wins + tested[1].wins);
  });

  it('names an ignored text column before spending and in the result', async () => {
    writeRows(1, (id) => ({ id, input: createQuestion(5), passage: 'Refunds take a week.' }));
    const { out, err } = await run();
    expect(err).toMatch(/Columns used: input\. Columns ignored: id, passage\.[^]*Testing/);
    expect(out).toContain('not sent to the models: passage.');
  });

  it('reuses the logged answers of the default model', async () => {
    writeRows(120, (i) => createPayload(i));
    expect((await compare()).recommendation).toBe('better');
    expect(mock.calls.filter(({ body }) => body.model === 'usual')).toEqual([]);
  });

  it("states how much of a log's bill it could compare", async () => {
    writeRows(2, (i) => ({ ...createPayload(i), ...(i > 0 && { guardrail_information: [{}], response_cost: 0.006 }) }));
    expect((await compare()).compared_share).toBeCloseTo(0.25);
  });

  it('stops at the limit, and resumes without repeating a call', async () => {
    for (let i = 0; i < 2; i++) expect((await compare('--max-usd', '0.06')).summary).toContain('--max-usd');
    expect(mock.billedUsd).toBeGreaterThan(0.03);
    expect(mock.billedUsd).toBeLessThanOrEqual(0.06);
    expect(await compare()).toMatchObject({ recommendation: 'better', spent_usd: expect.closeTo(mock.billedUsd, 8) });
    expect(new Set(mock.calls.map(({ body }) => JSON.stringify(body))).size).toBe(mock.calls.length);
  });

  it('waits for a rate limit without counting a loss', async () => {
    writeRows(1, () => ({ prompt: createQuestion(5) }));
    const times: number[] = [];
    mock.override = ({ body }) =>
      body.model === 'better' && times.push(performance.now()) === 1
        ? { status: 429, headers: { 'retry-after': '1' } }
        : undefined;
    expect((await compare()).tested[0]).toMatchObject({ model: 'better', wins: 1, losses: 0 });
    // Timers use a clock with whole milliseconds, so they can fire slightly early.
    expect(times[1] - times[0]).toBeGreaterThanOrEqual(998);
  });

  it('keeps the default model if the candidates lose or fail', async () => {
    replyAs('better', { status: 500 });
    const result = await compare();
    expect(result).toMatchObject({ state: 'keep', recommendation: null });
    expect(result.notes).toContainEqual(expect.stringMatching(/^28 of the 28 losses of better are errors.*status 500/));
  });

  it.each([
    ['{"winner":"A"}', 'contradicted itself in 52 of 52'],
    ['I like both.', 'did not return JSON'],
  ])('withholds the recommendation if the judge always returns %s', async (verdict, message) => {
    replyAs('judge', verdict);
    expect(await compare('--tolerance', '20%')).toMatchObject({
      recommendation: null,
      summary: expect.stringContaining(message),
    });
  });

  it('fails early if the key may not call the judge', async () => {
    replyAs('judge', { status: 403 });
    expect(await run()).toMatchObject({
      status: 1,
      err: expect.stringContaining('judge is not available to the gateway key'),
    });
    expect(mock.calls).toHaveLength(24);
  });

  describe('with one prompt', () => {
    beforeEach(() => writeRows(1, () => ({ prompt: createQuestion(5) })));

    it.each([
      ['an outage', { status: 502, body: '<html>Bad gateway</html>' }],
      ['a Retry-After of 0', { status: 429, headers: { 'retry-after': '0' } }],
    ])('pauses and retries after %s', async (_, reply) => {
      mock.override = () => (mock.calls.length === 2 ? reply : undefined);
      const { out, err } = await run('--candidates', 'better');
      expect(err).toContain('waiting 1 s');
      expect(out).toContain('won 1, lost 0');
    });

    it('fails without retrying if the gateway has never answered', async () => {
      replyAs('usual', { status: 502, body: '<html>Bad gateway</html>' });
      expect(await run('--candidates', 'better')).toMatchObject({
        status: 1,
        err: expect.stringContaining('status 502'),
      });
      expect(mock.calls).toHaveLength(1);
    });

    it.each([
      ['usual', ' '],
      ['better', ' '],
      ['judge', 'I like both.'],
    ])('repeats only the unusable answer of %s when it resumes', async (model, text) => {
      replyAs(model, text);
      await compare('--candidates', 'better');
      replyAs(model, undefined);
      const result = await compare('--candidates', 'better');
      expect(result).toMatchObject({ tested: [{ wins: 1, losses: 0 }], spent_usd: expect.closeTo(mock.billedUsd, 8) });
      expect(result.notes[0]).toContain(`unusable answers of ${model}`);
      expect(mock.calls).toHaveLength(5);
    });

    it('marks the spending that the gateway has not confirmed', async () => {
      replyAs('better', { status: 504 });
      expect((await run()).out).toMatch(/includes up to \$0\.005\d for calls that failed or were interrupted/);
    });

    it('applies corrected prices to stored answers that had no billed cost', async () => {
      replyAs('usual', {
        status: 200,
        headers: { 'x-litellm-response-cost': '0.002' },
        body: createCompletion('usual', 'WRONG'),
      });
      const first = await compare('--candidates', 'better');
      const prices = join(dirname(file), 'prices.json');
      const perMillion = (usd: number) => ({ usd_per_million_in: usd, usd_per_million_out: usd });
      writeFileSync(prices, JSON.stringify({ usual: perMillion(8), better: perMillion(2) }));
      const second = await compare('--candidates', 'better', '--prices', prices);
      expect(second.tested[0].cost_ratio).toBeCloseTo(0.5, 8);
      expect(second.spent_usd - first.spent_usd).toBeCloseTo(0.0005, 8);
      expect(mock.calls).toHaveLength(4);
    });

    it('warns that another gateway URL starts over', async () => {
      await run();
      const earlier = mock;
      mock = await startMockGateway();
      earlier.close();
      expect((await run()).err).toContain(`through ${earlier.url}`);
    });
  });

  it('suggests --out if it cannot create its directory', async () => {
    writeFileSync(`${file}.comparison`, '');
    expect((await run()).err).toContain('--out');
  });

  it('requires --out for a pipe', async () => {
    const source = file;
    file = `${source}.pipe`;
    execFileSync('mkfifo', [file]);
    spawn('cp', [source, file]);
    expect((await run()).err).toContain('--out');
  });

  it('reports a rejected key without printing it', async () => {
    process.env.SECAGG_GATEWAY_KEY = 'sk-mistyped';
    const { err } = await run();
    expect(err).toContain('rejected the key');
    expect(err).not.toContain('sk-mistyped');
  });
});
