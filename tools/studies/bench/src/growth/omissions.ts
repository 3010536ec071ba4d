/** The routes and commands that have no case, by reason. A spec requires a case or an entry for each. */

const commands = (...names: string[]): string[] => names.map((name) => `secagg ${name}`);
const onNode = (...routes: string[]): string[] => routes.map((route) => `node ${route}`);
const onCoordinator = (...routes: string[]): string[] => routes.map((route) => `coordinator ${route}`);
const onBoth = (...routes: string[]): string[] => [...onNode(...routes), ...onCoordinator(...routes)];

const ROUND = '/v1/clusters/{cluster}/rounds/{round}';

export const OMISSIONS: Readonly<Record<string, readonly string[]>> = {
  'It serves a fixed document, or the result of a probe.': [
    ...onBoth('GET /', 'GET /dashboard', 'GET /dashboard/', 'GET /dashboard/{file}', 'GET /openapi.json'),
    ...onBoth('GET /healthz', 'GET /readyz', 'GET /readyz/store'),
  ],
  'Its input and its output have a small, fixed size.': [
    ...onBoth('GET /v1/session', 'POST /v1/session', 'DELETE /v1/session', 'POST /v1/session/signed'),
    ...onNode('POST /v1/consent', 'POST /v1/warnings', 'GET /v1/priors/events'),
    ...onCoordinator('GET /v1/freshness', 'POST /v1/announcements'),
    ...commands('identity create', 'identity next', 'identity seal', 'identity change-store-key', 'identity show'),
    ...commands('login add', 'login remove', 'login link', 'litellm init', 'settings', 'completion'),
    ...commands('privacy rho-to-epsilon', 'privacy epsilon-to-rho', 'privacy sum', 'privacy accept'),
    ...commands('fleet coordinator', 'watch', 'unwatch', 'round start', 'round status'),
  ],
  'Its size depends on the committee, which cannot grow tenfold.': [
    ...onCoordinator('POST /v1/epochs', 'GET /v1/epochs/current', 'POST /v1/progress-proofs'),
    ...onCoordinator('POST /v1/committee/seats', 'POST /v1/committee/epoch-signatures', `POST ${ROUND}/transfers`),
    ...commands('epoch start', 'epoch show'),
  ],
  'It starts or installs a service, or runs a fixed example.': [
    ...commands(
      'coordinator',
      'router-node',
      'parent',
      'start',
      'fleet up',
      'demo',
      'service install',
      'service remove',
    ),
  ],
  'It changes and reloads the plan, as `cluster add-model` does.': [
    ...onCoordinator('POST /v1/reload'),
    ...commands('cluster remove-model', 'cluster add-task', 'cluster remove-task', 'cluster watch', 'cluster unwatch'),
    ...commands('cluster set-vector', 'cluster stop-schedule', 'cluster apply'),
  ],
  'It reads or signs the same documents as `fleet freshness sign` and `fleet roster`.': [
    ...commands('fleet freshness lend', 'fleet freshness renew', 'fleet freshness revoke', 'fleet freshness show'),
  ],
  'It plans a policy, as `fleet init` does.': commands('privacy plan'),
  'It verifies or serves the same proofs as `audit` and `decision`.': [
    ...onNode('POST /v1/decisions', `GET ${ROUND}/decision`),
    ...commands('priors verify'),
  ],
  'It needs a minimum of routers per pair, which `owners_round_*` measures at several sizes.': onCoordinator(
    `GET ${ROUND}/presence`,
  ),
  'It needs a vector round, which `vector_*` measures at the largest size.': onNode(
    'GET /v1/vector/result',
    'GET /v1/vector/rounds/{round}/sum',
  ),
  'It is not measured, because no fleet of the benchmarks has a malicious party.': [
    ...onBoth('GET /v1/evidence'),
    ...onNode('GET /v1/evidence/receipt-not-honoured/{cluster}/{round}', 'GET /v1/evidence/{kind}/{party}/{serial}'),
    ...onCoordinator('POST /v1/evidence', 'GET /v1/evidence/{id}'),
    ...commands('evidence list', 'evidence check'),
  ],
  'It is not measured, because no fleet of the benchmarks has cohorts or background comparisons.': [
    ...onNode('GET /v1/recommendations'),
    ...commands('total'),
  ],
};
