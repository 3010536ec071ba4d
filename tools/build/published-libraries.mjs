/** The published libraries, in dependency order. */
export const libraries = [
  'schema',
  'dp-noise',
  'crypto',
  'protocol',
  'metrics',
  'priors',
  'routing',
  'tasks',
  'client',
  'ai-sdk',
];
