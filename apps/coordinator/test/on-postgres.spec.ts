import { onPostgres } from './support/on-postgres';

onPostgres([
  'one-round',
  'outcomes',
  'rejections',
  'plans',
  'fleet-and-epochs',
  'retention',
  'misbehaviour',
  'proofs',
  'scores-crash',
]);
