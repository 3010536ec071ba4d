/** Bundles the packed portable libraries for a browser, and runs the bundles without any Node.js globals. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { build } from 'esbuild';
import { runScript, usePackedProject } from './packed-project';

const libraries = ['schema', 'dp-noise', 'priors', 'routing', 'tasks'];
const project = usePackedProject(libraries);

/** @param conditions Replaces esbuild's default `module` condition, as the tools for edge workers do. */
async function bundle(contents: string, conditions?: string[]): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: project.directory },
    bundle: true,
    minify: true,
    platform: 'browser',
    conditions,
    format: 'iife',
    globalName: 'bundled',
    write: false,
    logLevel: 'silent',
  });
  return outputFiles[0].text;
}

/** Returns the `result` export of a bundle. Like an edge worker, the context has only web globals and forbids `eval`. */
function evaluate(code: string): unknown {
  const globals = { TextEncoder, TextDecoder, atob, crypto };
  const options = { contextCodeGeneration: { strings: false } };
  return JSON.parse(runInNewContext(`${code}; JSON.stringify(bundled.result)`, globals, options));
}

async function evaluateInNode(source: string): Promise<unknown> {
  const script = join(project.directory, 'script.mjs');
  writeFileSync(script, `${source}\nconsole.log(JSON.stringify(result));`);
  return JSON.parse(await runScript(project.directory, script));
}

const programs = {
  schema: `
    import { createClusterHash, parseSignal, signalFromObservations } from '@secagg/schema';
    const header = { aggregation_round: 1, cluster_hash: createClusterHash('zürich', '塩'), timestamp: '2026-01-01T00:00:00Z' };
    const signal = signalFromObservations([{ model: 'large', task: 'code', success: true, latency_s: 2 }], header);
    export const result = [parseSignal(signal)];
    try { parseSignal({ ...signal, timestamp: 1 }); } catch (error) { result.push(error.message); }
    try { parseSignal({ ...signal, schema_version: 2 }); } catch (error) { result.push(error.message); }`,
  'dp-noise': `
    import { addNoise, clipToL2Ball, planNoise, rhoToBudgetUnits } from '@secagg/dp-noise';
    let state = 1;
    const random = (length) => Uint8Array.from({ length }, () => (state = (state * 48271) % 2147483647) >> 8);
    const vector = new Float64Array([300, -20, 7]);
    clipToL2Ball(vector, 100);
    const plan = planNoise({ units: rhoToBudgetUnits(0.1), sensitivity: 100, honestQuorum: 3, dimension: 3 });
    addNoise(vector, plan.shareVariance, random);
    export const result = [...vector];`,
  priors: `
    import { indexPriors, priorOf, priorOptionsSchema, rank, rankRequestSchema, statisticsOf } from '@secagg/priors';
    const estimate = (model, success) => {
      const own = [{ timeMs: 0, statistics: statisticsOf({ success, latency_s: 1 }) }];
      return priorOf(model + ':code', { rounds: [], own, nowMs: 0, isListed: true }, priorOptionsSchema.parse(undefined));
    };
    let state = 1;
    const random = () => (state = (state * 48271) % 2147483647) / 2147483647;
    const request = rankRequestSchema.parse({ task: 'code', candidates: ['small', 'large'] });
    export const result = rank(indexPriors([estimate('large', true), estimate('small', false)]), request, random);`,
  routing: `
    import { routeRequestSchema, RoutingPipeline } from '@secagg/routing';
    let state = 1;
    const context = { priors: new Map(), nowMs: 0, random: () => (state = (state * 48271) % 2147483647) / 2147483647 };
    const request = routeRequestSchema.parse({ task: 'code', candidates: ['small', 'large'], default_model: 'large' });
    export const result = new RoutingPipeline({ hash: (text) => text }).route(request, context);`,
  tasks: `
    import { findTask } from '@secagg/tasks';
    export const result = ['Write a Python function that adds up a list.', 'Write a poem.', 'hm'].map((text) => findTask(text));`,
};

describe.each(Object.entries(programs))('@secagg/%s', (library, program) => {
  it('computes the same result in a bundle as in Node.js', async () => {
    expect(evaluate(await bundle(program))).toEqual(await evaluateInNode(program));
  });

  it('has the same exports in an edge worker as in Node.js', async () => {
    const source = `import * as library from '@secagg/${library}'; export const result = Object.keys(library).sort();`;
    expect(evaluate(await bundle(source, ['worker', 'browser']))).toEqual(await evaluateInNode(source));
  });
});

it.each([
  ['parseSignal', 'schema', 110],
  ['createClusterHash', 'schema', 10],
  ['addNoise', 'dp-noise', 7],
  ['PrivacyBudget', 'dp-noise', 25],
  ['rank', 'priors', 110],
  ['RoutingPipeline', 'routing', 160],
  ['findTask', 'tasks', 450],
  ['TASKS', 'tasks', 2],
])('bundles %s from %s in less than %d KiB', async (name, library, limit) => {
  const code = await bundle(`export { ${name} } from '@secagg/${library}';`);
  expect(code.length / 1024).toBeLessThan(limit);
});

describe('when a program both imports and requires a library', () => {
  const source = `
    import { SecaggError } from '@secagg/schema';
    export const result = SecaggError === require('@secagg/schema').SecaggError;`;

  it('loads one copy in Node.js', async () => {
    const header = `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);`;
    expect(await evaluateInNode(header + source)).toBe(true);
  });

  it('includes one copy in a bundle', async () => {
    expect(evaluate(await bundle(source))).toBe(true);
  });
});
