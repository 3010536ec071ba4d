import { onPostgres } from './support/on-postgres';

onPostgres([
  'one-round',
  'outcomes',
  'rejections',
  'plans',
  'budget',
  'fleet-and-epochs',
  'retention',
  'regressions',
  'misbehaviour',
  'proofs',
  'scores-crash',
]);
