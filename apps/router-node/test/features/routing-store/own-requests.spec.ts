import { openRoutingTables } from '../../support/routing-tables';
import { useTestFolder } from '../../support/test-directory';

const directory = useTestFolder();

it("retains the node's part of only the latest 512 rounds", () => {
  const tables = openRoutingTables({ dataDir: directory(), hash: (text) => text });
  tables.transaction(() => {
    for (let round = 1; round <= 600; round++) tables.own.putPart(`c/${round}`, Float64Array.of(0, round), 1000);
  });
  const known = [1, 88, 89, 600].map((round) => tables.own.readPart(`c/${round}`));
  tables.close();
  expect(known).toEqual([undefined, undefined, Float64Array.of(0, 89), Float64Array.of(0, 600)]);
});
