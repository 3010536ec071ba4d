/**
 * The lint rule that keeps new rounds from using a directory named `stored-rounds`, which only reads and verifies the
 * data of removed modes. eslint.config.mjs includes it.
 */
import tseslint from 'typescript-eslint';

/** The only files of the product that may import from such a directory. */
export const readers = [
  {
    reason: 'The entry point exports the types of stored results.',
    files: ['libs/protocol/src/index.ts'],
  },
  {
    reason: "The auditor and a journal's replay verify every stored announcement, proof and result.",
    files: [
      'libs/crypto/src/verified-inputs/terms.ts',
      'libs/protocol/src/core/result/published-result.ts',
      'libs/protocol/src/core/round/{privacy,signed-layout,verified-round}.ts',
      'libs/protocol/src/core/verified-inputs/terms.ts',
    ],
  },
  {
    reason: 'A ledger with the charge of a sampled round converts to epsilon differently.',
    files: [
      'apps/cli/src/privacy/budget-report.ts',
      'apps/coordinator/src/planning/budget.ts',
      'apps/router-node/src/rounds/{budget,privacy-bound}.ts',
      'libs/protocol/src/core/coordinator/past-rounds.ts',
      'libs/protocol/src/core/router/{forgotten-rounds,role}.ts',
    ],
  },
  {
    reason: 'An unconverted cluster still has a plan, a catalogue and waiting signals.',
    files: [
      'apps/cli/src/authority/policy/configured-terms.ts',
      'apps/coordinator/src/cluster-config.ts',
      'apps/router-node/src/store/observations/signals/local-signal.ts',
    ],
  },
];

const message = 'only readers of stored data may use stored-rounds (tools/build/stored-rounds-boundary.mjs)';

export const storedRoundsBoundary = {
  files: ['{apps,libs}/**/src/**/*.{ts,tsx}'],
  ignores: ['**/*.spec.ts', '**/stored-rounds/**', 'libs/support/**', ...readers.flatMap(({ files }) => files)],
  // The rule runs under a second name, because its options would otherwise replace those of the other import rules.
  plugins: { stored: tseslint.plugin },
  rules: {
    'stored/no-restricted-imports': ['error', { patterns: [{ regex: '/stored-rounds/', message }] }],
  },
};
