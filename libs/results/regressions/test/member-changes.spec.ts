import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { uniform } from '@secagg/test-support/random';
import { describeRegression } from '../src/describe';
import { addMemberChanges, buildMemberHistory, type RoundParticipants } from '../src/member-changes';
import { createRequests, History } from './history';

const toTime = (index: number, hours = 6): string => new Date(index * hours * HOUR_MS).toISOString();

/** Each word is a round, and each letter a router. A number is a round of which only the count is known. */
const parseRounds = (text: string, hours = 6): RoundParticipants[] =>
  text.split(' ').map((word, i) => ({
    timeMs: i * hours * HOUR_MS,
    ...(Number(word) ? { count: Number(word) } : { count: word.length, routers: [...word] }),
  }));

/** Returns each change as its round's index, and the numbers of members that began and stopped. */
const listChanges = (rounds: readonly RoundParticipants[], hours = 6): number[][] =>
  buildMemberHistory(rounds).changes.map(({ time, began, stopped }) => [
    Date.parse(time) / (hours * HOUR_MS),
    began,
    stopped,
  ]);

it.each([
  ['unchanged members', 'abc abc abc abc', []],
  ['one missed round', 'abc abc ab abc abc', []],
  ['a missed first round', 'ab abc abc abc', []],
  ['a missed latest round', 'abc abc abc ab', []],
  ['a member that is offline at night', 'abc ab ab abc abc ab ab abc abc ab ab ab abc', []],
  ['a history that starts during a nightly absence', 'ab ab abc abc ab ab abc abc', []],
  ['a history that ends during a nightly absence', 'abc ab ab abc abc ab ab ab', []],
  ['a member that was offline at night and then stopped', 'abc ab ab abc ab ab ab ab', [[4, 0, 1]]],
  ['a new member that is offline at night', 'ab ab ab ab abc ab ab abc', [[4, 1, 0]]],
  ['a new member in the latest round', 'ab ab abc', [[2, 1, 0]]],
  ['a member that stopped', 'abc abc ab ab', [[2, 0, 1]]],
  ['a replacement', 'abc abc abd abd', [[2, 1, 1]]],
  ['a replacement that takes three rounds', 'abc abc ab ab ab abd abd', [[2, 1, 1]]],
  ['two members that began a round after one stopped', 'abc abc ab abde abde', [[3, 2, 1]]],
  [
    'an absence of a day',
    'abc ab ab ab ab abc',
    [
      [1, 0, 1],
      [5, 1, 0],
    ],
  ],
  ['a replacement during one unknown round', 'abc abc 3 abd abd', [[3, 1, 1]]],
  ['a lasting change of the count', '3 3 2 3 3 4 4', [[5, 1, 0]]],
  [
    'a count that fell for a day',
    '3 3 3 3 3 3 2 2 2 2 3 3 3 3',
    [
      [6, 0, 1],
      [10, 1, 0],
    ],
  ],
  ['a count that rose for one round', '2 2 3 2 2', []],
  ['the first known round', '3 3 3 abc abc', []],
  ['a fleet that grew too large for names', 'abc abc 60 60', [[2, 57, 0]]],
  ['a member that stopped just before the names were lost', 'abc abc ab 2 2', [[2, 0, 1]]],
  ['a member that began just before the names were lost', 'ab ab abc 3 3', [[2, 1, 0]]],
  ['a member that began in the first known round', '3 3 abcd abcd', [[2, 1, 0]]],
  ['a member that began in the second known round', '3 3 abc abcd abcd', [[3, 1, 0]]],
  ['a member that stopped in the last unknown round', '3 3 2 ab ab', [[2, 0, 1]]],
])('finds the changes for %s', (_, text, expected) => expect(listChanges(parseRounds(text))).toEqual(expected));

it.each([
  [24, 'abc ab abc abc', 0],
  [24, 'abc ab ab abc', 2],
  [1, 'abc ab ab ab abc', 0],
  [1, 'abc ab ab ab ab abc', 2],
])('with rounds every %i hours, finds in "%s" %i changes', (hours, text, count) =>
  expect(listChanges(parseRounds(text, hours), hours)).toHaveLength(count),
);

it.each([
  ['the rounds of an earlier release', '3 3 abc abc', [[0, 2]]],
  ['one earlier round', '3 abc abc', [[0, 1]]],
  ['a large fleet', '60 60 60', [[0, 2]]],
  ['two failed searches', 'abc 3 3 abc', [[1, 3]]],
  ['one failed search', 'abc 3 abc', []],
  ['a search in progress', 'abc abc 3', []],
])('lists the unknown periods for %s', (_, text, spans) =>
  expect(buildMemberHistory(parseRounds(text)).unknown).toEqual(
    spans.map(([from, to]) => ({ from: toTime(from), to: toTime(to) })),
  ),
);

it('does not combine the changes of daily rounds that start a minute early', () => {
  const rounds = parseRounds('abc abc ab abd abd', 23.99);
  expect(buildMemberHistory(rounds).changes).toMatchObject([{ stopped: 1 }, { began: 1 }]);
});

it.each([
  [20, 1],
  [21, 0],
])('with %i members, finds %i changes if one stops', (count, expected) =>
  expect(listChanges(parseRounds(`${count} ${count - 1} ${count - 1}`))).toHaveLength(expected),
);

describe('in a fleet of 300 that replaces 2% daily and misses 5% of the rounds', () => {
  function simulate(joiners: number): RoundParticipants[] {
    const random = uniform(182);
    const members = Array.from({ length: 300 }, (_, i) => `router-${i}`);
    return Array.from({ length: 120 }, (_, round) => {
      for (const i of members.keys()) if (random() < 0.005) members[i] = `router-${i}-${round}`;
      if (round === 61) members.push(...Array.from({ length: joiners }, (_unused, i) => `new-${i}`));
      const routers = members.filter(() => random() >= 0.05);
      return { timeMs: round * 6 * HOUR_MS, count: routers.length, routers };
    });
  }

  it('finds at most two changes in a month', () => expect(listChanges(simulate(0)).length).toBeLessThan(3));

  it.each([
    ['their names', (round: RoundParticipants) => round],
    ['the count', ({ timeMs, count }: RoundParticipants) => ({ timeMs, count })],
  ])('finds the arrival of 60 members from %s', (_, select) => {
    const changes = listChanges(simulate(60).map(select));
    expect(changes.length).toBeLessThan(5);
    expect(changes.filter(([, began]) => began > 40)).toMatchObject([{ 0: 61 }]);
  });
});

describe('when only counts are known, and each router misses 5% of the rounds', () => {
  function simulateMonths(countMembers: (round: number) => number): number[][][] {
    const random = uniform(287);
    return Array.from({ length: 100 }, () =>
      listChanges(
        Array.from({ length: 120 }, (_, round) => ({
          timeMs: round * 6 * HOUR_MS,
          count: Array.from({ length: countMembers(round) }).filter(() => random() >= 0.05).length,
        })),
      ),
    );
  }

  it.each([6, 20, 60, 300])('rarely marks a month of %i unchanged members', (members) =>
    expect(simulateMonths(() => members).flat().length).toBeLessThan(10),
  );

  it.each([
    [20, 26],
    [60, 48],
  ])('finds a change from %i to %i members', (before, after) => {
    const months = simulateMonths((round) => (round < 60 ? before : after));
    expect(months.filter((changes) => changes.some(([round]) => Math.abs(round - 60) < 4)).length).toBeGreaterThan(94);
  });
});

describe('when an alarm starts in round 11', () => {
  const { regressions } = new History()
    .add(10, createRequests('a:x'))
    .add(2, createRequests('a:x', { success: 0.5 })).report;
  const createChange = (day: number) => ({ time: toTime(day, 24), began: 1, stopped: 1 });

  it('names the closest change of the members as a possible cause', () =>
    expect(addMemberChanges(regressions, [9, 11, 13].map(createChange)).map(describeRegression)).toEqual([
      expect.stringMatching(
        /^The success rate of a fell .*; the members may be the cause, because 1 member began and 1 stopped contributing on 1970-01-12\.$/,
      ),
    ]));

  it.each([9, 13])('accepts a change on day %i', (day) =>
    expect(addMemberChanges(regressions, [createChange(day)])).toEqual([
      { ...regressions[0], members_changed: createChange(day) },
    ]),
  );

  it('ignores changes that are three days away', () =>
    expect(addMemberChanges(regressions, [8, 14].map(createChange))).toEqual(regressions));
});
