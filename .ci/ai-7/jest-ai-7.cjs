// Runs the specs of `@secagg/ai-sdk` with `ai` 7.
// apps/router-node/test/reports/ai-sdk-7.spec.ts starts Jest with this file.
const { homedir } = require('node:os');
const { join } = require('node:path');
const preset = require('../../jest.preset.cjs');

const modules = join(homedir(), '.cache/secagg-tools/ai-7/node_modules');

module.exports = {
  ...preset,
  rootDir: '../../apps/router-node',
  testMatch: ['**/test/reports/{ai-sdk,provider-behaviours}.spec.ts'],
  testTimeout: 300_000,
  // These packages ship only ES modules.
  transformIgnorePatterns: ['/node_modules/(?!(cborg|@noble|ai|@ai-sdk|@workflow|eventsource-parser)/)'],
  moduleNameMapper: {
    ...preset.moduleNameMapper,
    '^(ai|@ai-sdk/openai)$': join(modules, '$1/dist/index.js'),
    '^zod/(v4/locales/.+)\\.js$': join(modules, 'zod/$1.cjs'),
  },
};
