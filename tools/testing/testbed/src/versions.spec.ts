import { selectVersions } from './versions';

describe('selectVersions', () => {
  beforeAll(() => delete process.env.TEST_VERSIONS);

  it.each([
    [undefined, [20, 22, 24, 26], [20, 26]],
    [undefined, [20], [20]],
    ['between', [20, 22, 24, 26], [22, 24]],
    ['between', [20, 22], [22]],
    ['all', [20, 22, 24], [20, 22, 24]],
  ])('selects %s from %j', (selection, versions, expected) => {
    expect(selectVersions(versions, selection)).toEqual(expected);
  });

  it('rejects an unknown selection', () => {
    expect(() => selectVersions([20], 'some')).toThrow('expected between or all, got some');
  });
});
