import { findUsualInterval } from './regression-reports';

it.each([
  ['a pause after the first round', [0, 53], 0],
  ['a pause among regular rounds', [0, 6, 203, 209, 215], 6],
  ['two pauses', [0, 100, 106, 112, 300], 6],
  ['daily rounds in any order', [72, 0, 48, 24], 24],
])('finds the usual interval with %s', (_, times, expected) => expect(findUsualInterval(times)).toBe(expected));
