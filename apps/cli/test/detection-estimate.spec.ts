/** Tests that `fleet init` promises no detection under traffic that would leave every pair encrypted. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { json } from './support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-detection-'));
afterAll(() => rmSync(root, { recursive: true }));

const listNames = (prefix: string, length: number): string => Array.from({ length }, (_, i) => `${prefix}${i}`).join();

async function planFleet(models: number, options: string): Promise<{ detection: string; minimum: string }> {
  const command = `fleet init acme --dry-run --json --nodes ${listNames('n', 20)} --models ${listNames('m', models)} ${options}`;
  const output = await json(...command.split(' '), '--coordinator', await claimUnreachableUrl(), '--dir', root);
  return { detection: (output.detection as string[]).join('\n'), minimum: String(output.minimum) };
}

const SEVEN_TASKS = `--tasks ${listNames('t', 6)}`;
const PROMISE = /\(--routers\) detect a loss of/;

describe('with the default schedule', () => {
  it('states when detection starts', async () =>
    expect((await planFleet(2, '--owners several')).detection).toMatch(
      /starts with round 7, after about 6\.\d days\.$/m,
    ));

  it('allows for the longer period that many pairs need', async () =>
    expect((await planFleet(12, `--owners several ${SEVEN_TASKS}`)).detection).toMatch(
      /after about 12[.\d]* days, because that traffic needs rounds that are (2 days|48 hours) apart/,
    ));

  it('counts no more requests than the limit per pair', async () => {
    const readLoss = async (limit: number) => {
      const { detection } = await planFleet(1, `--owners one --requests-per-pair ${limit}`);
      return Number(/detect a loss of ([\d.]+)/.exec(detection)?.[1]);
    };
    expect(await readLoss(200)).toBeGreaterThan(1.3 * (await readLoss(4000)));
  });
});

describe('with 20 gateways, 84 pairs and a round every six hours', () => {
  let plan: Awaited<ReturnType<typeof planFleet>>;
  beforeAll(async () => {
    plan = await planFleet(12, `--owners several --every-s 21600 ${SEVEN_TASKS}`);
  });

  it('reports encrypted pairs instead of a detectable loss', () => {
    expect(plan.detection).toContain('84 model–task pairs, 20 gateways (--routers) leave every pair encrypted');
    expect(plan.detection).not.toMatch(PROMISE);
  });

  it('states the traffic that a pair needs, and would have', () => {
    const [needed] = /more than about \d+ requests in a round/.exec(plan.minimum) ?? [];
    // 20 gateways * 4,000 requests / 84 pairs
    expect(plan.detection).toContain(`${needed}, and would have 952 `);
  });

  it('suggests the largest number of pairs that has an estimate', async () => {
    const maxPairs = Number(/at most (\d+) pairs/.exec(plan.detection)?.[1]);
    expect((await planFleet(maxPairs, '--owners several --every-s 21600 --tasks general')).detection).toMatch(PROMISE);
    expect((await planFleet(maxPairs + 1, '--owners several --every-s 21600 --tasks general')).detection).not.toMatch(
      PROMISE,
    );
  });

  it.each([
    ['without a minimum per pair', '--owners one --every-s 21600'],
    ['with daily rounds', '--owners several'],
    ['with more routers', '--owners several --every-s 21600 --routers 100'],
    ['for comparisons', '--owners several --watch m0,m1 --judge m2 --every-s 21600'],
  ])('has an estimate %s', async (_, options) =>
    expect((await planFleet(12, `${options} ${SEVEN_TASKS}`)).detection).toMatch(PROMISE),
  );
});

it('suggests a longer interval if not even one pair opens', async () =>
  expect((await planFleet(1, '--owners several --every-s 120 --budget-epsilon 250')).detection).toContain('--every-s'));
