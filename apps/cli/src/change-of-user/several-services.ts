/** Combines the reports of `status` or `doctor` on a machine with several services. */
import { type Output } from '../base/output';
import { type Resolution } from '../target/resolve';

const DEGRADED = 2;

/** Returns the worst exit status. With `--json`, the output is a single document. */
export async function reportOnEach(
  targets: readonly Resolution[],
  isJson: boolean,
  output: Output,
  run: (target: Resolution, output: Output) => Promise<number>,
): Promise<number> {
  const results = [];
  for (const target of targets) {
    if (results.length > 0 && !isJson) output.out('');
    const [lines, errors]: string[][] = [[], []];
    const collector = { out: (line: string) => lines.push(line), err: (line: string) => errors.push(line) };
    const status = await run(target, isJson ? collector : output);
    // A degraded service has no error, so its last line can be the notice.
    const last = parseJson(errors.at(-1));
    const error = status !== 0 && typeof last === 'object' && last !== null && 'code' in last ? last : undefined;
    for (const line of error === undefined ? errors : errors.slice(0, -1)) output.err(line);
    const { role, unit } = target.selection.installed ?? {};
    results.push({ role, unit, status, report: parseJson(lines.join('\n')), error });
  }
  if (isJson) output.out(JSON.stringify({ services: results }, null, 2));
  const failures = results.map(({ status }) => status).filter((status) => status !== 0);
  return failures.find((status) => status !== DEGRADED) ?? failures[0] ?? 0;
}

function parseJson(text = ''): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
