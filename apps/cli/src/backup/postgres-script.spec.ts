import { needsScript } from './postgres-script';

it.each([
  [16, 15, false],
  [17, 16, true],
  [18, 15, true],
  [17, 17, false],
  [18, 17, false],
])('with tools %i and server %i, needs a script: %s', (tool, server, expected) =>
  expect(needsScript(tool, server)).toBe(expected),
);
