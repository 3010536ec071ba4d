/** Runs measurements in a fresh process, so that earlier work cannot affect the timing. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Runs a script with `--json` and returns the parsed output. Throws with the script's stderr if it fails. */
export function measureInSubprocess<T>(
  script: string,
  args: readonly string[],
  nodeOptions: readonly string[] = [],
): T {
  if (!existsSync(script)) throw new Error(`${script} is missing: build its project first`);
  const directory = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
  try {
    const json = join(directory, 'figures.json');
    const { status, stderr } = spawnSync(process.execPath, [...nodeOptions, script, ...args, '--json', json], {
      encoding: 'utf8',
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    if (status !== 0) throw new Error(stderr.trim());
    return JSON.parse(readFileSync(json, 'utf8')) as T;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Metrics from the simulator, measured on rounds whose sums it verified. */
export interface SimulatorFigures {
  readonly checked: boolean;
  readonly build_cpu_ms: number;
  readonly coordinator_cpu_ms: number;
  readonly coordinator_contribution_cpu_ms: number;
  readonly committee_cpu_ms: number;
  readonly upload_bytes: number;
  readonly ciphertext_bytes: number;
  readonly prove_cpu_ms: number;
  readonly verify_proof_cpu_ms: number;
  readonly router_cpu_ms: number;
  readonly audit_cpu_ms: number;
  readonly settle_cpu_ms: number;
  readonly settle_download_bytes: number;
  readonly reference_verify_ms: number;
  readonly wall_s: number;
}
