import { SecaggError } from '@secagg/schema';
import { isTransient } from './coordinator-contact';

it.each([
  ['a rejection', 'malformed', { status: 400 }, false],
  ['an internal problem', 'unavailable', { status: 503 }, true],
  ["a proxy's error page", 'malformed', { status: 404, foreign: true }, true],
] as const)('decides whether to retry after %s', (_, code, details, expected) =>
  expect(isTransient(new SecaggError(code, 'no', details))).toBe(expected),
);
