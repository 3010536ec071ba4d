/** A differential test: a call for `best` must have the same outcome as a call that names the selected model. */
import { randomUUID } from 'node:crypto';
import { deployment, HOOK_CALLBACK } from '@secagg/sandbox/litellm';
import { describeWithAccounts, loadAccounts } from './support/litellm-accounts';
import { LitellmRig, MASTER_KEY, promptFor, type Route, ROUTES } from './support/litellm-rig';

const PRICED = { input_cost_per_token: 1e-9, output_cost_per_token: 1e-9 };
const FREE = { input_cost_per_token: 0, output_cost_per_token: 0 };
const guardrail = (name: string, kind: string) => ({
  guardrail_name: name,
  litellm_params: { guardrail: `litellm_fixtures.${kind}`, mode: 'pre_call' },
});

const configure = (url: string) => ({
  model_list: [
    deployment('small', url, { access_groups: ['basic'] }, FREE),
    deployment('medium', url, { access_groups: ['basic'] }, PRICED),
    deployment('large', url, {}, PRICED),
    deployment('private', url, { team_id: 'owners', team_public_model_name: 'ours' }, PRICED),
    deployment('tagged', url, {}, { ...PRICED, tags: ['research'] }),
  ].map((entry) => ({ ...entry, litellm_params: { tags: ['default'], ...entry.litellm_params } })),
  guardrails: [
    ...['secret', 'salary', 'address', 'birthday', 'password', 'passport'].map((name) => guardrail(name, 'Redact')),
    guardrail('block', 'Block'),
  ],
  policies: {
    external: { guardrails: { add: ['secret', 'block'] } },
    finance: { guardrails: { add: ['salary'] } },
    local: { guardrails: { add: ['password'] } },
    routed: { guardrails: { add: ['address'] } },
    conditional: {
      guardrails: { add: ['passport'] },
      condition: { model: 'best' },
      pipeline: { mode: 'pre_call', steps: [{ guardrail: 'passport', on_pass: 'allow', pass_data: true }] },
    },
    staged: {
      guardrails: { add: ['birthday'] },
      pipeline: { mode: 'pre_call', steps: [{ guardrail: 'birthday', on_pass: 'allow', pass_data: true }] },
    },
  },
  policy_attachments: [
    { policy: 'external', models: ['large'] },
    { policy: 'finance', models: ['medium'], teams: ['finance'] },
    { policy: 'local', models: ['small'] },
    { policy: 'routed', models: ['best'] },
    { policy: 'staged', models: ['medium'] },
    { policy: 'conditional', models: ['best'], tags: ['travel'] },
    { policy: 'staged', models: ['best'], tags: ['audited'] },
    { policy: 'finance', models: ['clever'] },
    { policy: 'finance', models: ['best'], tags: ['payroll'] },
  ],
  general_settings: { master_key: MASTER_KEY },
  litellm_settings: { callbacks: [HOOK_CALLBACK, 'litellm_fixtures.fixtures'] },
  router_settings: {
    model_group_alias: { best: 'small' },
    context_window_fallbacks: [{ best: ['medium'] }],
    num_retries: 0,
    disable_cooldowns: true,
    enable_tag_filtering: true,
  },
});

const MODELS = ['small', 'medium', 'large'];
/** Each key, and the models that LiteLLM lets it call. */
const MATRIX: Record<string, readonly [fields: object, allowed: readonly string[]]> = {
  unrestricted: [{}, MODELS],
  'one-model': [{ models: ['small'] }, ['small']],
  'access-group': [{ models: ['basic'] }, ['small', 'medium']],
  wildcard: [{ models: ['best', 'l*'] }, ['large']],
  'team-models': [{ team_id: 'limited', models: ['all-team-models'] }, ['small', 'medium']],
  'user-models': [{ user_id: 'intern' }, ['small']],
  'team-policy': [{ team_id: 'finance' }, MODELS],
  'key-budget': [{ max_budget: 1, spend: 5 }, ['small']],
  'team-budget': [{ team_id: 'spent' }, ['small']],
  'user-budget': [{ user_id: 'spender' }, ['small']],
  'model-budget': [{ model_max_budget: { large: { budget_limit: 1, time_period: '1d' } } }, ['small', 'medium']],
  'model-rate-limit': [{ metadata: { model_rpm_limit: { large: 0 } } }, ['small', 'medium']],
  'organization-rate-limit': [{ organization_id: 'org' }, ['small', 'medium']],
  'only-best': [{ models: ['best'] }, []],
  blocked: [{ blocked: true }, []],
};
const AUTHOR = { created_by: 'test', updated_by: 'test' };
const ACCOUNTS = {
  budgets: { unlimited: AUTHOR },
  organizations: {
    org: { ...AUTHOR, organization_alias: 'org', budget_id: 'unlimited', metadata: { model_rpm_limit: { large: 0 } } },
  },
  teams: {
    limited: { models: ['basic'] },
    finance: { team_alias: 'finance' },
    owners: {},
    spent: { max_budget: 1, spend: 5 },
  },
  users: { intern: { models: ['small'] }, spender: { max_budget: 1, spend: 5 } },
  keys: {
    ...Object.fromEntries(Object.entries(MATRIX).map(([name, [fields]]) => [name, fields])),
    owner: { team_id: 'owners' },
    aliased: { aliases: { smart: 'best' }, models: ['smart', 'best', 'small', 'medium'] },
    'two-calls': { metadata: { model_rpm_limit: { large: 2 } } },
    clever: { aliases: { clever: 'best' } },
    'one-small-call': { metadata: { model_rpm_limit: { small: 1 } } },
    'no-small-budget': { model_max_budget: { small: { budget_limit: 1, time_period: '1d' } } },
    traveller: { metadata: { tags: ['travel'] } },
    audited: { metadata: { tags: ['audited'] } },
    mocker: { metadata: { allow_client_mock_response: true } },
    retagged: {},
    revoked: {},
    serial: { max_parallel_requests: 1 },
    'three-calls': { rpm_limit: 3 },
  },
};

describeWithAccounts('access control for best', () => {
  const rig = new LitellmRig(configure, {
    LITELLM_RATE_LIMIT_WINDOW_SIZE: '3600',
  });
  loadAccounts(rig, ACCOUNTS);

  const as = (key: string) => ({ authorization: `Bearer sk-${key}` });
  /** Returns the status, and the model and the sensitive words that reached the provider. */
  async function observe(
    key: string,
    model: string,
    route: Route = ROUTES[0],
    prompt = 'SECRET SALARY BIRTHDAY PASSWORD',
  ) {
    rig.provider.calls.length = 0;
    const { status } = await rig.call(route, { model, ...promptFor(route, prompt) }, as(key));
    const received = rig.provider.calls.map((call) => [
      call.model,
      ...(JSON.stringify(call).match(/[A-Z]{6,}/g) ?? []),
    ]);
    return { status, received };
  }

  describe.each(Object.entries(MATRIX))('with the key %s', (key, [, allowed]) => {
    it.each(MODELS)('matches a direct call if the node prefers %s', async (preferred) => {
      rig.node.preferred = [preferred, ...MODELS];
      const expected = rig.node.preferred.find((model) => allowed.includes(model)) ?? 'small';
      const direct = await observe(key, preferred);
      expect(direct.status === 200).toBe(allowed.includes(preferred));
      expect(await observe(key, 'best')).toEqual(expected === preferred ? direct : await observe(key, expected));
    });

    it('falls back only to allowed models, with their guardrails', async () => {
      rig.node.preferred = MODELS;
      rig.behaviours = { small: 500, medium: 500, large: 500 };
      const direct = [];
      for (const model of MODELS) direct.push(...(await observe(key, model)).received);
      const { received } = await observe(key, 'best');
      expect(received.filter(([model]) => model !== 'tagged')).toEqual(direct);
    });
  });

  describe.each(ROUTES)('on %s', (route) => {
    it('runs the guardrails of the selected model', async () => {
      expect(await observe('unrestricted', 'best', route, 'SECRET SALARY')).toEqual({
        status: 200,
        received: [['large', 'SALARY']],
      });
    });

    it('runs the guardrails of a fallback model', async () => {
      rig.node.preferred = ['small', 'large'];
      rig.behaviours = { small: 500 };
      expect(await observe('unrestricted', 'best', route, 'SECRET')).toEqual({
        status: 200,
        received: [['small', 'SECRET'], ['large']],
      });
    });

    it('does not evade a blocking guardrail through a fallback', async () => {
      expect(await observe('unrestricted', 'best', route, 'FORBIDDEN')).toEqual({ status: 400, received: [] });
    });

    it('also runs the guardrails attached to best itself', async () => {
      expect((await observe('unrestricted', 'best', route, 'ADDRESS')).received).toEqual([['large']]);
    });

    it('rejects an unknown key without contacting the node', async () => {
      expect(await observe('unknown', 'best', route)).toEqual({ status: 401, received: [] });
      expect(rig.rankRequests).toEqual([]);
      expect(rig.litellm.lines.filter((line) => line.startsWith('secagg_router cannot'))).toEqual([]);
    });
  });

  it.each(Object.keys(MATRIX).filter((key) => MATRIX[key][1].length > 0 && !/budget|rate-limit/.test(key)))(
    'offers the node only the models of the key %s',
    async (key) => {
      await rig.chat({}, { ...as(key), 'x-litellm-tags': 'other' });
      expect(rig.rankRequests.map(({ candidates }) => candidates)).toEqual([MATRIX[key][1]]);
      // The spending ceiling needs the default model even if the key may not use it.
      expect(rig.rankRequests[0].default_model).toBe('small');
    },
  );

  // The node's trial requires candidates that do not depend on earlier requests.
  it.each(Object.keys(MATRIX).filter((key) => /budget|rate-limit/.test(key)))(
    'offers the node the same models despite the %s',
    async (key) => {
      await rig.chat({}, { ...as(key), 'x-litellm-tags': 'other' });
      expect(rig.rankRequests.map(({ candidates }) => candidates)).toEqual([MODELS]);
    },
  );

  it("selects a team's own model for that team only", async () => {
    rig.node.preferred = ['private', 'large'];
    expect((await rig.chat({}, as('owner'))).model).toBe('private');
    expect((await rig.chat({}, as('team-policy'))).model).toBe('large');
  });

  it('selects a tagged deployment for matching tags only', async () => {
    rig.node.preferred = ['tagged', 'large'];
    expect((await rig.chat({}, { 'x-litellm-tags': 'research' })).model).toBe('tagged');
    expect(await rig.chat({}, { 'x-litellm-tags': 'sales' })).toMatchObject({ model: 'large', reason: 'ranked' });
  });

  it("counts calls against the selected model's rate limit", async () => {
    for (let i = 0; i < 3; i++) await rig.chat({}, as('two-calls'));
    expect(rig.calledModels).toEqual(['large', 'large', 'small']);
    expect((await rig.chat({ model: 'large' }, as('two-calls'))).status).toBe(429);
  });

  it("counts each call once against the key's rate limit", async () => {
    const statuses = [];
    for (let i = 0; i < 4; i++) statuses.push((await rig.chat({}, as('three-calls'))).status);
    expect(statuses).toEqual([200, 200, 200, 429]);
  });

  it('lets a key with one parallel request fall back', async () => {
    rig.behaviours = { large: 500 };
    expect(await rig.chat({}, as('serial'))).toMatchObject({ status: 200, model: 'small' });
  });

  it("runs the default model's guardrails on a call it cannot route", async () => {
    const body = new URLSearchParams({ model: 'best', prompt: 'my PASSWORD' });
    await (
      await fetch(`${rig.litellm.url}/v1/completions`, { method: 'POST', headers: as('unrestricted'), body })
    ).text();
    expect(rig.provider.calls).toMatchObject([{ model: 'small', prompt: 'my [redacted]' }]);
  });

  it('applies the same rules to a key alias for best', async () => {
    rig.node.preferred = ['large', 'medium'];
    expect(await observe('aliased', 'smart')).toEqual({
      status: 200,
      received: [['medium', 'SECRET', 'SALARY', 'PASSWORD']],
    });
  });

  it('applies the same rules to best in an Azure-style URL', async () => {
    const body = { ...promptFor(ROUTES[0], 'SECRET'), model: undefined };
    expect((await rig.call('/openai/deployments/best/chat/completions', body, as('unrestricted'))).model).toBe('large');
    expect((await rig.call('/openai/deployments/best/chat/completions', body, as('one-model'))).model).toBe('small');
    expect(JSON.stringify(rig.provider.calls[0])).not.toContain('SECRET');
  });

  /** Executes a command of litellm_fixtures.py in the proxy. */
  const execute = (command: string) => rig.chat({ model: 'small', user: command });

  describe('when a policy is attached to the requested name', () => {
    it('runs a pipeline whose condition matches only best', async () => {
      expect((await observe('traveller', 'best', ROUTES[0], 'PASSPORT')).received).toEqual([['large']]);
    });

    it("runs its pipeline and the selected model's guardrails", async () => {
      expect((await observe('audited', 'best', ROUTES[0], 'BIRTHDAY SECRET ADDRESS')).received).toEqual([['large']]);
    });

    it("runs its guardrails and the selected model's pipeline", async () => {
      rig.node.preferred = ['medium'];
      expect((await observe('unrestricted', 'best', ROUTES[0], 'BIRTHDAY ADDRESS')).received).toEqual([['medium']]);
    });

    it('runs the guardrails of a key alias for best', async () => {
      expect((await observe('clever', 'clever', ROUTES[0], 'SALARY')).received).toEqual([['large']]);
    });

    it('applies a new tag of the key immediately', async () => {
      expect((await observe('retagged', 'best', ROUTES[0], 'SALARY')).received).toEqual([['large', 'SALARY']]);
      await execute('tag-key');
      expect((await observe('retagged', 'best', ROUTES[0], 'SALARY')).received).toEqual([['large']]);
    });
  });

  describe('when the prompt exceeds the context window', () => {
    beforeEach(() => {
      rig.behaviours = { large: { status: 400, message: "This model's maximum context length is 8 tokens" } };
    });

    it('uses context_window_fallbacks with their guardrails', async () => {
      expect((await observe('unrestricted', 'best', ROUTES[0], 'BIRTHDAY')).received).toEqual([
        ['large', 'BIRTHDAY'],
        ['medium'],
      ]);
    });
  });

  describe('when a client tries to forge a report about a model', () => {
    const metadata = { model_group: 'large' };
    const mock_response = 'litellm.InternalServerError';
    afterEach(() => execute('restore-litellm'));

    /** Returns the reports about the model `large`. The report of a later call shows that all reports have arrived. */
    async function listReports(send: () => Promise<unknown>) {
      const sendMarker = async () => {
        const tag = randomUUID();
        await rig.chat({ model: 'small' }, { 'x-litellm-tags': tag });
        await rig.waitForRows(tag);
      };
      await sendMarker();
      const start = rig.rows.length;
      await send();
      await sendMarker();
      return rig.rows.slice(start).filter((row) => row.model_group === 'large');
    }

    it.each<[string, object, string]>([
      ['an unknown key', { metadata }, 'unknown'],
      ['an unknown key and a named model', { model: 'large', metadata }, 'unknown'],
      ['an exhausted rate limit', { model: 'large', metadata }, 'model-rate-limit'],
      ['a blocking guardrail', { model: 'large', metadata, ...promptFor(ROUTES[0], 'FORBIDDEN') }, 'unrestricted'],
      [
        "another model's failure",
        { model: 'medium', litellm_metadata: { ...metadata, model_info: {} } },
        'unrestricted',
      ],
      ['a mock response', { model: 'large', mock_response }, 'mocker'],
      ['an unknown model', { model: 'missing', metadata }, 'unrestricted'],
      [
        'a mock response in a fallback',
        { model: 'medium', fallbacks: [{ model: 'large', mock_response: 'Hello' }] },
        'unrestricted',
      ],
    ])('reports nothing for %s', async (_, body, key) => {
      rig.behaviours = { medium: 500 };
      expect(await listReports(() => rig.chat(body, as(key)))).toEqual([]);
    });

    it("reports nothing for the client's own provider credentials", async () => {
      rig.behaviours = { large: 401 };
      const body = { model: 'large', extra_headers: { Authorization: 'Bearer wrong' } };
      expect(await listReports(() => rig.chat(body))).toEqual([]);
    });

    it('reports nothing for a mock response without the route wrapper', async () => {
      await execute('detach-hook');
      expect(await listReports(() => rig.chat({ model: 'large', mock_response }, as('mocker')))).toEqual([]);
    });

    it.each(ROUTES)('still reports a real failure on %s', async (route) => {
      rig.behaviours = { large: 500 };
      const body = { model: 'large', ...promptFor(route, 'Hello') };
      expect(await listReports(() => rig.call(route, body))).toHaveLength(1);
    });
  });

  describe('when the hook is not attached to the routes', () => {
    beforeAll(() => execute('detach-hook'));
    afterAll(() => execute('restore-litellm'));

    it.each(ROUTES)('runs the guardrails of best and the default model on %s', async (route) => {
      expect(await observe('traveller', 'best', route, 'ADDRESS PASSWORD SECRET')).toEqual({
        status: 200,
        received: [['small', 'SECRET']],
      });
    });

    it.each(['only-best', 'no-small-budget'])('denies the default model to the key %s', async (key) => {
      expect(await observe(key, 'best')).toEqual({ status: 403, received: [] });
    });

    it("counts calls against the default model's rate limit", async () => {
      expect((await observe('one-small-call', 'best')).status).toBe(200);
      expect(await observe('one-small-call', 'small')).toEqual({ status: 429, received: [] });
    });
  });

  describe('when the hook cannot resolve policies', () => {
    beforeAll(() => execute('change-policy-api'));
    afterAll(() => execute('restore-litellm'));

    it('rejects best instead of skipping guardrails', async () => {
      expect(await observe('unrestricted', 'best')).toEqual({ status: 503, received: [] });
      expect((await observe('unrestricted', 'small')).status).toBe(200);
    });
  });

  describe('when keys are cached because there are no policies', () => {
    beforeAll(() => execute('remove-policies'));
    afterAll(() => execute('restore-litellm'));

    it('rejects a key immediately after it is blocked', async () => {
      expect((await observe('revoked', 'best')).status).toBe(200);
      await execute('revoke-key');
      expect(await observe('revoked', 'best')).toEqual({ status: 401, received: [] });
    });
  });
});
