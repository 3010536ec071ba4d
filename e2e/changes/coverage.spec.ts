import { type Command } from 'commander';
import { clusterCommand } from '../../apps/cli/src/commands/cluster';
import { fleetPolicyCommand } from '../../apps/cli/src/commands/fleet-policy';
import { SERIES, type Series } from './change-table';

const commands = Object.values<Series>(SERIES).flatMap(({ changes }) => changes.map(({ command }) => command));
const listWords = (prefix: string): string[] =>
  commands.filter((command) => command.startsWith(prefix)).flatMap((command) => command.split(' '));
const listOptions = ({ options }: Command): (string | undefined)[] => options.map(({ long }) => long);

describe('the table of changes to a running fleet', () => {
  it('has every option of fleet policy', () => {
    const used = listWords('fleet policy ');
    expect(listOptions(fleetPolicyCommand()).filter((option) => !used.includes(option ?? ''))).toEqual([]);
  });

  it('has every subcommand and option of cluster', () => {
    const used = listWords('cluster ');
    const words = clusterCommand().commands.flatMap((command) => [command.name(), ...listOptions(command)]);
    expect(words.filter((word) => !used.includes(word ?? ''))).toEqual([]);
  });
});
