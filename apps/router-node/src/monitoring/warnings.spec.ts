import { type Condition } from '@secagg/conditions/condition';
import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { ModelsInUse } from '@secagg/node-routing/ranking/models-in-use';
import { checkExposure } from './setup-warnings';
import { renderWarning, Warnings } from '../conditions/warning-list';

let nowMs = 0;
const warning: Condition = {
  reason: 'late',
  severity: 'due',
  detail: 'cause',
  remedies: [{ actor: 'node_owner', text: 'fix' }],
  supersedes: [],
};
const create = (warn = jest.fn()) => new Warnings(() => nowMs, { warn });

describe('a raised warning', () => {
  it('is counted, and logged only once', () => {
    const warn = jest.fn();
    const warnings = create(warn);
    warnings.raise(warning);
    warnings.raise(warning, 4);
    expect(warnings.list().map(renderWarning)).toMatchObject([
      { code: 'late', detail: 'cause', action: 'fix', source: 'node', count: 5 },
    ]);
    expect(warn).toHaveBeenCalledTimes(1);
  });

  it('clears ten minutes after its last occurrence', () => {
    const warnings = create();
    warnings.raise(warning);
    nowMs += WARNING_TTL_MS - 1;
    warnings.raise(warning);
    nowMs += WARNING_TTL_MS - 1;
    expect(warnings.list().map(renderWarning)).toHaveLength(1);
    nowMs += 1;
    expect(warnings.list().map(renderWarning)).toEqual([]);
  });

  it('is one short line without control characters', () => {
    const warnings = create();
    warnings.raise({ ...warning, detail: `\u001b[2J\n${'x'.repeat(5000)}` }, 1, 'litellm');
    expect(warnings.list().map(renderWarning)[0].detail).toMatch(/^ \[2J x{394}…$/);
  });

  it('is not displaced by the warnings of clients', () => {
    const warnings = create();
    for (let i = 0; i < 1000; i++) warnings.raise({ ...warning, reason: `code-${i}` }, 1, 'litellm');
    warnings.raise(warning);
    expect(warnings.list().map(renderWarning)).toHaveLength(65);
    expect(warnings.list().map(renderWarning).at(-1)).toMatchObject({ code: 'late', source: 'node' });
  });
});

it.each([
  [{ host: '::' }, true],
  [{ host: '0.0.0.0' }, true],
  [{ host: '192.0.2.1' }, true],
  [{ host: '::', tokenFile: 'token' }, false],
  [{ host: '::', socketPath: 'socket' }, false],
  [{ host: '127.0.0.1' }, false],
  [{ host: '::1' }, false],
  [{ host: 'localhost' }, false],
])('reports whether %j is exposed without a token', (config, isExposed) => {
  expect(checkExposure(config).map(({ reason }) => reason)).toEqual(isExposed ? ['no_token'] : []);
});

describe('a model that the catalogue lacks', () => {
  it('is named with its likely match while the gateway uses it', () => {
    const models = new ModelsInUse({ listModels: () => new Set(['gpt-4o', 'other']) }, () => nowMs);
    for (const model of ['other', 'openai/GPT-4o', 'local']) models.add(model);
    expect(models.check()[0].detail).toMatch(/: openai\/GPT-4o \(did you mean gpt-4o\?\), local$/);
    nowMs += WARNING_TTL_MS;
    expect(models.check()).toEqual([]);
  });

  it('is not reported before the catalogue is known', () => {
    const models = new ModelsInUse({ listModels: () => new Set() }, () => nowMs);
    models.add('local');
    expect(models.check()).toEqual([]);
  });
});
