import { type Severity } from './condition';

/** `degraded` means that rounds can run, but that a problem requires action. */
export type Verdict = 'well' | 'degraded' | 'broken';

/** Derives a service's verdict from its problems. Notes never change the verdict. */
export function getVerdict(problems: readonly { readonly severity?: Severity }[]): Verdict {
  if (problems.some(({ severity }) => severity === 'broken')) return 'broken';
  if (problems.some(({ severity }) => severity === 'due')) return 'degraded';
  return 'well';
}
