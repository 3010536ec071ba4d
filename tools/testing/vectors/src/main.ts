import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { generate } from './generate';

const program = new Command('vectors')
  .description('Writes the test vectors of docs/design/protocol.md.')
  .argument('[directory]', 'directory that contains the vectors', 'vectors')
  .option('--check', 'do not write; exit with status 1 if the existing files differ')
  .showHelpAfterError('(run with --help for usage)')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse();
const [directory] = program.processedArgs as [string];
const { check } = program.opts<{ check?: boolean }>();

if (!check) mkdirSync(directory, { recursive: true });
for (const [name, content] of generate()) {
  const path = join(directory, name);
  if (check) {
    if (existsSync(path) && readFileSync(path, 'utf8') === content) continue;
    console.error(`${path} differs from the generated vectors`);
    process.exitCode = 1;
  } else {
    writeFileSync(path, content);
    console.log(path);
  }
}
