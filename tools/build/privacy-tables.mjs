/** Computes the tables of docs/guide/privacy.md and docs/design/privacy-analysis.md with the product's own accounting. */
import { importSource } from './node-bundle.mjs';

const { runCli } = await importSource('apps/cli/src/program.ts');
const { countRetainedRows, getSampleLimits } = await importSource(
  'apps/router-node/src/store/observations/sample/sample-limits.ts',
);
const { epsilonToRho, rhoToEpsilon } = await importSource('libs/dp-noise/src/index.ts');
const { DEFAULT_ROUND_PLAN } = await importSource('libs/schema/src/layout/round-defaults.ts');
const { ROWS_PER_NODE } = await importSource('libs/schema/src/layout/signed-pairs.ts');

/** The factors on rho from docs/design/privacy-analysis.md, "Quotas", and docs/design/annex.md, "A limit per pair". */
const FACTORS = {
  changedPair: 2,
  beforeFirstPolicy: 2,
  comparison: 3.45,
  countedTwice: 4,
  requesterLimit: 9,
  twoLimits: 16,
};

async function planPrivacy(options) {
  const command = `privacy plan --epsilon ${DEFAULT_ROUND_PLAN.epsilon} --routers 6 ${options}`;
  const lines = [];
  const status = await runCli(command.split(' '), { out: (line) => lines.push(line), err: console.error });
  if (status !== 0) throw new Error(`secagg ${command} exited with status ${status}`);
  return JSON.parse(lines.join('\n'));
}

const defaults = await planPrivacy('--owners several');
// With quotas, the epsilon at a limit is that of the budget itself.
const budgetRho = epsilonToRho(defaults.at_limit_epsilon_of_budget, defaults.delta);

/** Rounds a bound up, but ignores the floating-point error of a conversion to rho and back. */
const roundUp = (value, decimals) => Math.ceil(value * 10 ** decimals - 1e-6) / 10 ** decimals;
const formatEpsilon = (epsilon) => roundUp(epsilon, epsilon < 10 ? 2 : 1);
const toEpsilon = (rho) => formatEpsilon(rhoToEpsilon(rho, defaults.delta));
const getRoundEpsilon = (factor) => toEpsilon(factor * defaults.rho);

function formatTable([header, ...rows]) {
  const formatRow = (cells) => `| ${cells.join(' | ')} |`.replace('|  |', '| |');
  return [formatRow(header), `|${'---|'.repeat(header.length)}`, ...rows.map(formatRow)].join('\n');
}

async function listDefaults() {
  const person = await planPrivacy('--owners several --requests-per-requester 50');
  return [
    [`With ε = ${getRoundEpsilon(1)} per round and a budget of ${toEpsilon(budgetRho)}`, 'Value'],
    ["The factor e^ε, by which one request can change a result's probability", Math.exp(defaults.epsilon).toFixed(2)],
    ['The rho of a round', `About ${defaults.rho.toFixed(4)}`],
    ['The rounds that the budget covers', Math.floor(budgetRho / defaults.rho)],
    ['The ε of a person with 50 requests in one round', `About ${Math.round(person.epsilon_per_requester)}`],
  ];
}

const listCommonExceptions = () => [
  ['Exception', 'ε', 'What you can do'],
  [
    "A client retries a request itself, as many SDKs do by default, and [the retry's mark](../reference/outcomes.md#a-clients-retries) does not reach the node. The node sees separate requests, and k copies cost up to k² times the rho.",
    `${getRoundEpsilon(2 ** 2)} for two copies, and ${getRoundEpsilon(3 ** 2)} for three`,
    "Use the SDKs of OpenAI or Anthropic with a source that forwards their mark. Switch off other clients' retries, and retry in a gateway whose attempts [the node links](../design/privacy-analysis.md#retries-and-fallbacks).",
  ],
  [
    "The attacker wants to learn a request's model or task. Changing those removes the request from one pair and adds it to another. An outcome can change the model too: if a provider refuses a prompt and your gateway falls back, the node [skips the refusal](../reference/outcomes.md#the-definition) and counts the other model.",
    getRoundEpsilon(FACTORS.changedPair),
    'Choose a lower ε.',
  ],
];

const listBoundsWithQuotas = () => [
  ['What an attacker wants to learn', 'Condition', 'Factor on rho', 'ε'],
  ['Whether a request took place, or its outcome, latency, cost or score', 'None', 1, getRoundEpsilon(1)],
  [
    '',
    'The node received more than two thirds of `maxObservations` reports before its first policy, and this is its first period.',
    FACTORS.beforeFirstPolicy,
    getRoundEpsilon(FACTORS.beforeFirstPolicy),
  ],
  ['', 'The node counts the request as two requests.', FACTORS.countedTwice, getRoundEpsilon(FACTORS.countedTwice)],
  [
    '',
    'A user reaches `requestsPerRequester`, which spans all pairs.',
    FACTORS.requesterLimit,
    getRoundEpsilon(FACTORS.requesterLimit),
  ],
  ["A request's model or task", 'None', FACTORS.changedPair, getRoundEpsilon(FACTORS.changedPair)],
  [
    'Whether a shared comparison took place, or its verdict',
    'The daily limits are not reached.',
    FACTORS.comparison,
    getRoundEpsilon(FACTORS.comparison),
  ],
];

async function listBoundsWithoutQuotas() {
  const scaleBounds = (factor) =>
    [defaults.rho, defaults.rounds_in_window * defaults.rho, budgetRho].map((rho) => toEpsilon(factor * rho));
  const planBounds = async (options) => {
    const plan = await planPrivacy(`${options} --quotas off`);
    return [plan.changed_request_epsilon, plan.at_limit_epsilon_in_window, plan.at_limit_epsilon_of_budget].map(
      formatEpsilon,
    );
  };
  return [
    [
      'Router',
      'One round',
      '30 days, with the default round every day',
      '30 days, if the node spends its whole budget',
    ],
    ['Below every limit', ...scaleBounds(1)],
    ['At one limit, with `--owners several`', ...(await planBounds('--owners several'))],
    ['At one limit, with `--owners one`', ...(await planBounds('--owners one'))],
    ['At one limit, with `--input signals`', ...(await planBounds('--owners several --input signals'))],
    ['At two limits', ...scaleBounds(FACTORS.twoLimits)],
  ];
}

function listStoreLimit() {
  const rows = countRetainedRows(getSampleLimits({ maxRequestsPerRound: ROWS_PER_NODE }));
  const intervalSeconds = DEFAULT_ROUND_PLAN.intervalMs / 1000;
  return [
    ['Requests that wait for a round', 'Requests per second, with daily rounds'],
    [rows.toLocaleString('en-US'), `About ${(rows / intervalSeconds).toFixed(1)}`],
  ];
}

export const formatPrivacyGuideTables = async () => [await listDefaults(), listCommonExceptions()].map(formatTable);

export const formatPrivacyAnalysisTables = async () =>
  [listBoundsWithQuotas(), await listBoundsWithoutQuotas(), listStoreLimit()].map(formatTable);
