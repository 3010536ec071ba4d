import { selectVersions } from './versions';

describe('selectVersions', () => {
  beforeAll(() => delete process.env.TEST_VERSIONS);

  it.each([
    [undefined, [26, 24, 22, 20], [26, 20]],
    [undefined, [20], [20]],
    ['between', [26, 24, 22, 20], [24, 22]],
    ['between', [22, 20], [22]],
    ['latest', [24, 22, 20], [24]],
    ['all', [24, 22, 20], [24, 22, 20]],
  ])('selects %s from %j', (selection, versions, expected) => {
    expect(selectVersions(versions, selection)).toEqual(expected);
  });

  it('rejects an unknown selection', () => {
    expect(() => selectVersions([20], 'some')).toThrow('expected latest, between or all, got some');
  });
});
