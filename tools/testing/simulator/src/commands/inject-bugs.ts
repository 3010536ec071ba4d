/** Injects bugs into the services, one at a time, and runs seeds until each bug is detected. */
import { writeFileSync } from 'node:fs';
import { mutations } from '../mutations';
import { type SimulatorCommand } from '../options';
import { runSimulations, type Session } from '../session';
import { type Outcome } from '../simulation';

/** @returns the exit status, which is 1 if a bug goes undetected */
export async function injectBugs(
  { seeds, seed: first, json, plant, mix, scene, verified, trace }: SimulatorCommand,
  session: Session,
  print: (text: string) => void,
): Promise<number> {
  const found: { fault: string; seeds?: number; problem?: string }[] = [];
  for (const mutation of mutations) {
    const names = [mutation.name, mutation.formerName];
    if (typeof plant === 'string' && !names.some((name) => name?.includes(plant))) continue;
    let next = first;
    let finder: Outcome | undefined;
    await runSimulations(
      { ...session, mutation, trace },
      () => (!finder && next < first + seeds ? { seed: next++, mix, scene, verified } : undefined),
      (outcome) => {
        if (outcome.problems.length > 0 && !(finder && finder.seed < outcome.seed)) finder = outcome;
      },
    );
    const [problem] = finder?.problems[0].split('\n') ?? [];
    found.push({ fault: mutation.name, ...(finder ? { seeds: finder.seed - first + 1, problem } : {}) });
    print(`${finder ? `seed ${finder.seed}`.padEnd(10) : 'NOT FOUND '} ${mutation.name}`);
    if (problem !== undefined) print(`           ${problem.slice(0, 160)}`);
  }
  if (json !== undefined) writeFileSync(json, `${JSON.stringify(found, null, 2)}\n`);
  return found.every((result) => result.seeds !== undefined) ? 0 : 1;
}
