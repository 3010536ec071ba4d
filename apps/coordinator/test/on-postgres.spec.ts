import { onPostgres } from './support/on-postgres';

onPostgres([
  'one-round',
  'outcomes',
  'rejections',
  'plans',
  'fleet-and-epochs',
  'retention',
  'regressions',
  'misbehaviour',
  'proofs',
  'scores-crash',
]);
