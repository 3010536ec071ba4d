/** Runs the manual's commands for an authority without a network, and carries their files between the two machines. */
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Fleet } from './fleet';

type Outcome = Awaited<ReturnType<typeof secagg>>;

const sections = readFileSync(join(__dirname, '../../docs/reference/fleet.md'), 'utf8').split(/^#{2,} /m);
const DOCUMENTS = ['policy.cbor', 'roster.cbor', 'freshness.cbor'].map((name) => join('fleet', name));

/** Moves the key to the machine `offline`. The fleet's own directory becomes the online copy. */
export function takeOffline(fleet: Fleet): void {
  cpSync(fleet.directory.path, fleet.at('offline', 'fleet'), { recursive: true });
  rmSync(fleet.directory.at('authority.key'));
}

/** Runs the commands under a heading of docs/reference/fleet.md, even if one fails, and returns their outcomes. */
export async function followOffline(fleet: Fleet, heading: string, names = ''): Promise<Outcome[]> {
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const steps = [...section.matchAll(/^secagg (.+?) +# (online|offline)(.*)$/gm)];
  if (steps.length === 0) throw new Error(`the manual has no commands under "${heading}"`);
  const outcomes: Outcome[] = [];
  for (const [, line, machine, note] of steps) {
    const [here, there] = machine === 'online' ? [fleet.root, fleet.at('offline')] : [fleet.at('offline'), fleet.root];
    if (note.includes('three files')) for (const name of DOCUMENTS) cpSync(join(there, name), join(here, name));
    process.chdir(here);
    outcomes.push(await secagg(...line.replace('NAMES', names).split(' ')));
    const written = /writes (\S+)/.exec(note)?.[1];
    if (written && existsSync(written)) cpSync(written, join(there, written));
  }
  return outcomes;
}
