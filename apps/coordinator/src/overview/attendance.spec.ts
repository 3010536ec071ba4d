import { checkAttendance } from './attendance';

it.each([
  ['a fleet that was planned without a spare', 4, [], [], []],
  ['the loss of one of two spares', 6, ['e'], [], ['note']],
  ['the loss of the last spare', 5, ['e'], [], ['due']],
  ['a spare that may still be reconnecting', 6, ['e'], ['f'], ['note']],
])('rates %s', (_, admitted, missing, awaited, severities) => {
  const connected = admitted - missing.length - awaited.length;
  const conditions = checkAttendance({ needed: 4, admitted, connected, missing, awaited }, false);
  expect(conditions.map(({ severity }) => severity)).toEqual(severities);
});
