import { onPostgres } from './support/on-postgres';

onPostgres(['restart', 'budget-crash.scheduled']);
