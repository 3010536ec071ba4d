/**
 * Tests the whole path from LiteLLM's traffic reports to exported priors: noisy rounds, a verifiable pack, and files
 * for other gateways.
 */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type PriorsPack } from '@secagg/client';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

const REQUEST_TYPES = [
  'code_generation',
  'code_understanding',
  'technical_design',
  'analytical_reasoning',
  'writing',
  'factual_lookup',
  'general',
];
/** Each model's success probability. */
const models: Readonly<Record<string, number>> = { 'openai/gpt-4o:free': 0.9, 'ollama/llama3:8b': 0.5 };
/** Five routers need about 250 requests each to open a pair. */
const PER_KEY = 320;

const fleet = new Fleet();
afterAll(() => fleet.close());

/** Generates traffic in the format of LiteLLM's `generic_api` callback. */
function traffic(router: number): object[] {
  let id = 0;
  const endTime = Date.now() / 1000;
  return REQUEST_TYPES.flatMap((task) =>
    Object.entries(models).flatMap(([model, success]) =>
      Array.from({ length: PER_KEY }, (_, i) => ({
        id: `chatcmpl-${router}-${id++}`,
        call_type: 'acompletion',
        status: i < success * PER_KEY ? 'success' : 'failure',
        model_group: model,
        model,
        request_tags: [`task:${task}`],
        startTime: endTime - 2,
        endTime,
        total_tokens: 500,
        response_cost: 0.001,
        messages: [{ role: 'user', content: 'a secret prompt' }],
        response: { choices: [] },
      })),
    ),
  );
}

/** Checks that the file exactly matches the documented schema of LiteLLM's adaptive router. */
function expectEvaluationPriors(text: string): { request_type: string; model: string; mean: number }[] {
  const config = JSON.parse(text.replaceAll(/^#.*$/gm, '')) as { adaptive_router_config: Record<string, unknown> };
  expect(Object.keys(config)).toEqual(['adaptive_router_config']);
  const { evaluation_priors: priors, exploration_rate: rate, ...rest } = config.adaptive_router_config;
  expect(rest).toEqual({});
  expect(rate).toBe(0.05);
  return (priors as Record<string, unknown>[]).map((prior) => {
    expect(Object.keys(prior).sort()).toEqual(['failures', 'model', 'request_type', 'successes']);
    const { request_type, model, successes, failures } = prior as {
      request_type: string;
      model: string;
      successes: number;
      failures: number;
    };
    expect(REQUEST_TYPES).toContain(request_type);
    expect(Math.min(successes, failures)).toBeGreaterThan(0);
    expect(successes + failures).toBeLessThanOrEqual(50.0001);
    return { request_type, model, mean: successes / (successes + failures) };
  });
}

const packAt = (path: string): PriorsPack => JSON.parse(readFileSync(fleet.at(path), 'utf8')) as PriorsPack;

it('turns LiteLLM traffic into verifiable priors for other gateways', async () => {
  await fleet.start({ options: `--models ${Object.keys(models).join()} --tasks ${REQUEST_TYPES.join()}` });
  for (const [i, id] of fleet.ids.entries()) {
    const reply = await fleet.fetch(`${fleet.node(id).url}/v1/ingest/litellm`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(traffic(i)),
    });
    expect(await reply.json()).toMatchObject({ accepted: 14 * PER_KEY, rejected: [] });
  }
  const round = await fleet.runRound();
  const { url } = fleet.node('router-1');
  const node = fleet.selectNode('router-1');
  await eventually('priors of the round', async () => {
    const found = await fleet.node('router-1').client.priors({ kind: 'published' });
    return found?.pack.rounds.length === 1 && found.pack.priors.some(({ state }) => state === 'usable');
  });

  const metrics = await (await fleet.fetch(`${url}/metrics`)).text();
  const series = /^router_model_success_ratio\{model="ollama\/llama3:8b",task="writing",estimate="mean"\} (.+)$/m;
  expect(Math.abs(Number(series.exec(metrics)?.[1]) - 0.5)).toBeLessThan(0.25);

  const written = await secagg('priors', 'export', ...node, '--out', 'pack.json');
  expect(written).toMatchObject({ status: 0, out: '' });
  const pack = packAt('pack.json');
  expect(pack).toMatchObject({ kind: 'published', cluster: fleet.cluster, rounds: [{ round, participants: 5 }] });
  expect(pack.rounds[0].epsilon).toBeLessThanOrEqual(0.5001);
  expect(pack.priors.every(({ own_requests: own }) => own === 0)).toBe(true);

  const { out } = await secagg('priors', 'export', ...node, '--format', 'litellm-adaptive');
  const priors = expectEvaluationPriors(out);
  expect(priors.length).toBeGreaterThanOrEqual(10);
  for (const { model, mean } of priors) expect(Math.abs(mean - models[model])).toBeLessThan(0.25);
  expect(out).toMatch(
    new RegExp(`^# Secagg priors, from published rounds only\\.\n# fleet acme, cluster ${fleet.cluster}\n`),
  );
  // Exporting from a pack gives the same result as exporting from its node.
  const fromPack = await secagg('priors', 'export', 'pack.json', '--format', 'litellm-adaptive');
  expect(expectEvaluationPriors(fromPack.out).length).toBeGreaterThanOrEqual(10);

  writeFileSync(fleet.at('map.json'), JSON.stringify({ code_generation: 'computer science', writing: 'other' }));
  const semantic = await secagg('priors', 'export', ...node, '--format', 'semantic-router', '--map', 'map.json');
  const { routing } = JSON.parse(semantic.out.replaceAll(/^#.*$/gm, '')) as {
    routing: { signals: { domains: { name: string; model_scores: { model: string; score: number }[] }[] } };
  };
  const { domains } = routing.signals;
  const science = domains.find(({ name }) => name === 'computer science');
  expect(science?.model_scores[0]?.model).toBe('openai/gpt-4o:free');
  expect(domains.some(({ name }) => name === 'code_generation')).toBe(false);

  // A third party can verify the round's decision and, given the transcript, every number.
  const verify = (...args: string[]) => secagg('priors', 'verify', ...args, '--authority', 'fleet/authority.pub');
  const unchecked = await verify('pack.json');
  expect(unchecked).toMatchObject({ status: 1, out: '' });
  expect(unchecked.err).toContain('NOT VERIFIED: the numbers were not checked');
  const roundsOnly = await verify('pack.json', '--rounds-only');
  expect(roundsOnly.status).toBe(0);
  expect(roundsOnly.out).toMatch(/^ROUNDS VERIFIED, NUMBERS NOT CHECKED/);
  const checked = await verify('pack.json', '--coordinator', fleet.url);
  expect(checked).toMatchObject({ status: 0, err: '' });
  expect(checked.out).toContain(`all ${pack.priors.length} priors follow from the transcripts`);
  expect(checked.out).toContain(`1, ${round} to ${round}, each decided`);
  expect(checked.out).toContain(`latest   ${round} (published)`);
  expect(checked.out).toContain('half_life_hours 72, age_limit_hours 168');

  const forged = async (name: string, change: (of: PriorsPack) => void, ...args: string[]): Promise<string> => {
    const copy = structuredClone(pack);
    change(copy);
    writeFileSync(fleet.at(`${name}.json`), JSON.stringify(copy));
    const answer = await verify(`${name}.json`, ...args);
    expect(answer.status).toBe(1);
    return answer.err;
  };
  const online = ['--coordinator', fleet.url];
  const boosted = (of: PriorsPack): void => void (of.priors[0].success.alpha += 0.1);
  expect(await forged('boosted', boosted, ...online)).toContain(
    'priors.0.success.alpha differs from the value recomputed',
  );
  expect(await forged('longer', (of) => (of.expires_at = '2099-01-01T00:00:00.000Z'), ...online)).toContain(
    'expires_at',
  );
  expect(await forged('cheaper', (of) => (of.rounds[0].epsilon = 0.1), ...online)).toContain('epsilon');
  expect(await forged('crowd', (of) => (of.rounds[0].participants = 40))).toContain('the decision has 5 routers');
  expect(await forged('other', (of) => (of.rounds[0].round = 7))).toContain('another round');
  expect(await forged('unproven', (of) => delete of.rounds[0].decision)).toContain('no decision');

  expect(await forged('early', (of) => (of.made_at = '2026-01-01T00:00:00.000Z'))).toContain('began after the pack');
  const twice = (of: PriorsPack): void => void of.rounds.push(of.rounds[0]);
  expect(await forged('twice', twice, ...online)).toContain('must be unique and sorted');
  const chosen = (of: PriorsPack): void => void (of.options.prior_alpha = 900);
  expect(await forged('chosen', chosen, ...online)).toContain('--any-options');
  expect(await forged('chosen', chosen, ...online, '--any-options')).toContain('differs from the value recomputed');

  // The gateway's own requests are exported only on request, to a file that only its owner can read.
  const own = await secagg('priors', 'export', ...node, '--include-own', '--out', 'own.json');
  expect(own.status).toBe(0);
  expect(packAt('own.json').kind).toBe('private');
  expect(packAt('own.json').priors.some(({ own_requests: count }) => count > 0.95 * PER_KEY)).toBe(true);
  expect(statSync(join(fleet.root, 'own.json')).mode & 0o077).toBe(0);
  const privately = await verify('own.json', ...online);
  expect(privately.status).toBe(1);
  expect(privately.err).toContain("private priors include the gateway's own requests");
  const refused = await secagg('priors', 'export', 'own.json', '--format', 'litellm-adaptive');
  expect(refused).toMatchObject({ status: 1, out: '' });
  expect(refused.err).toContain('is private');
  const allowed = await secagg('priors', 'export', 'own.json', '--format', 'litellm-adaptive', '--include-own');
  expect(allowed.out).toContain('# Secagg priors, PRIVATE');

  // An expired pack is rejected.
  writeFileSync(fleet.at('old.json'), JSON.stringify({ ...pack, expires_at: '2020-01-01T00:00:00.000Z' }));
  const old = await secagg('priors', 'export', 'old.json', '--format', 'litellm-adaptive');
  expect(old.status).toBe(1);
  expect(old.err).toContain('has expired');
});
