/** Applies a series of change-table.ts to a running fleet, and requires a published round after each change. */
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';
import { type Change, SERIES, type Series, type SeriesName, writePlans } from './change-table';

/** Runs a change as an operator does. Returns what its commands printed, and whether they succeeded. */
async function runCommands(fleet: Fleet, { command, plan }: Change): Promise<{ isDone: boolean; text: string }> {
  const values: Partial<Record<string, string>> = {
    $URL: fleet.url,
    $CONFIG: fleet.coordinatorFile,
    $OPERATOR: fleet.directory.at('parties', fleet.operator),
    $DIR: fleet.directory.path,
    $PLANS: writePlans(fleet, plan),
  };
  process.chdir(fleet.root);
  const results = [await secagg(...command.split(' ').map((word) => values[word] ?? word))];
  if (results[0].status === 0 && command.startsWith('fleet policy')) results.push(await secagg('fleet', 'publish'));
  return {
    isDone: results.every(({ status }) => status === 0),
    text: results.map(({ out, err }) => `${out}\n${err}`).join('\n'),
  };
}

export function testSeries(name: SeriesName): void {
  const { nodes, changes, join, ...choice }: Series = SERIES[name];

  describe(`when the operator changes ${name}`, () => {
    let fleet: Fleet;
    beforeAll(async () => {
      fleet = new Fleet(Array.from({ length: nodes }, (_, i) => `router-${i}`));
      await fleet.initialise(choice);
      await fleet.startCoordinator();
      await fleet.enrol(fleet.ids, join);
      await fleet.startNodes();
    });
    afterAll(() => fleet.close());

    it.each(changes)('$command', async (change) => {
      const { rejects, warns = /^/, finish, epsilon } = change;
      const versionBefore = fleet.directory.policy().version;
      const { isDone, text } = await runCommands(fleet, change);
      expect({ isDone, text }).toEqual({ isDone: !rejects, text: expect.stringMatching(rejects ?? warns) as string });
      if (rejects) return expect(fleet.directory.policy().version).toBe(versionBefore);

      expect(text.includes('must consent to weaker terms')).toBe(change.isWeaker === true);
      if (change.isWeaker && !change.command.includes('--dry-run')) await fleet.acceptPolicy();
      await finish?.(fleet, warns.exec(text) as RegExpExecArray);
      const round = await fleet.startRound(`--max-participants ${nodes}`);
      expect(round.config.policy_version).toBe(fleet.directory.policy().version);
      await fleet.finishRound(round);
      if (epsilon === undefined) return;
      const { privacy } = await fleet.readResult(round.number);
      expect(privacy.epsilon).toBeLessThanOrEqual(epsilon);
      expect(privacy.epsilon).toBeGreaterThan(epsilon / 2);
    });
  });
}
