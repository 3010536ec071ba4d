import { selectLowest } from '@secagg/schema/internal/layout/select-rows';
import * as fc from 'fast-check';
import { drawNumber, findCutoffs } from './draws';

const listIds = (rows: readonly { id: number }[]): string => rows.map(({ id }) => id).join();

it("selects the same calls as a node's selection", async () => {
  await fc.assert(
    fc.property(fc.nat(2000), fc.nat(), fc.array(fc.nat(1000), { maxLength: 2 }), (count, stream, sizes) => {
      const rows = Array.from({ length: count }, (_, id) => ({ id, draw: drawNumber(id, stream) }));
      const samples = findCutoffs(count, stream, sizes).map((cutoff) => rows.filter(({ draw }) => draw <= cutoff));
      expect(samples.map(listIds)).toEqual(sizes.map((size) => listIds(selectLowest(rows, size))));
    }),
  );
});
