import { crashPoints, unknownPoints } from '.';

describe('crash points', () => {
  it('lists more than forty distinct points per role', () => {
    for (const role of ['coordinator', 'router', 'member']) {
      const names = crashPoints.filter((point) => point.role === role).map(({ name }) => name);
      expect(names.length).toBeGreaterThan(40);
      expect(new Set(names).size).toBe(names.length);
    }
  });

  it('reports unknown traced points, ignoring the journal prefix', () => {
    expect(
      unknownPoints([
        'in-durable:committee/voted',
        'in-durable:voted',
        'in-durable:vote-received',
        'in-durable:nothing',
        'sent:nothing',
        'in-durable:nothing',
      ]),
    ).toEqual(['in-durable:nothing', 'sent:nothing']);
  });
});
