import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { secagg } from '../test/support/secagg';

/** Returns every command that has no subcommands, such as `fleet init`, from the completion script. */
async function listCommands(): Promise<string[]> {
  const { out } = await secagg('completion', 'bash');
  const paths = [...out.matchAll(/^ {4}'(.+)'\) echo /gm)].map(([, path]) => path);
  return paths.filter((path) => !paths.some((other) => other.startsWith(`${path} `)));
}

describe('docs/reference/cli.md', () => {
  it('has exactly one table row for each command', async () => {
    const page = readFileSync(resolve(__dirname, '../../../docs/reference/cli.md'), 'utf8');
    const documented = [...page.matchAll(/^\| `secagg ([a-z -]+)` \|/gm)].map(([, command]) => command);
    const commands = await listCommands();
    expect(commands).toContain('fleet init');
    expect(documented.sort()).toEqual(commands.sort());
  });
});
