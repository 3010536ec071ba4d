/** Combines the reports of `status` or `doctor` on a machine with several services. */
import { type Output } from '../output';
import { type Service } from './services';

const DEGRADED = 2;

/** Returns the worst exit status. With `--json`, the output is a single document. */
export async function reportOnEach(
  services: readonly Service[],
  isJson: boolean,
  output: Output,
  run: (service: Service, output: Output) => Promise<number>,
): Promise<number> {
  const results = [];
  for (const service of services) {
    if (results.length > 0 && !isJson) output.out('');
    const [lines, errors]: string[][] = [[], []];
    const collector = { out: (line: string) => lines.push(line), err: (line: string) => errors.push(line) };
    const status = await run(service, isJson ? collector : output);
    const error = status === 0 ? undefined : parseJson(errors.at(-1));
    for (const line of error === undefined ? errors : errors.slice(0, -1)) output.err(line);
    results.push({ role: service.name, unit: service.service, status, report: parseJson(lines.join('\n')), error });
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
