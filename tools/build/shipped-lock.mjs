/**
 * Runs npm on a lock file with only the packages that Secagg installs or bundles. `--omit=dev` would miss the packages
 * inside the programs, which are development dependencies.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BUNDLED_PACKAGES } from './bundled-packages.mjs';
import { getNpmCommand } from './npm.mjs';

/**
 * Reads the manifest and the lock file from the working directory.
 * @param {string[]} args
 * @returns {{ status: number | null, stdout: string }}
 */
export function runOnShippedLock(args) {
  const { devDependencies, ...manifest } = JSON.parse(readFileSync('package.json', 'utf8'));
  for (const name of BUNDLED_PACKAGES) manifest.dependencies[name] = devDependencies[name];
  delete manifest.scripts;
  delete manifest.workspaces;

  const temporary = mkdtempSync(join(tmpdir(), 'secagg-shipped-'));
  // npm names an SBOM's subject after its directory.
  const cwd = join(temporary, manifest.name);
  try {
    mkdirSync(cwd);
    writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest));
    copyFileSync('package-lock.json', join(cwd, 'package-lock.json'));
    // This removes the other packages from the copy of the lock file.
    execFileSync(...getNpmCommand(['install', '--no-audit', '--no-fund', '--package-lock-only', '--offline']), { cwd });
    // These options override `omit` in the user's configuration.
    return spawnSync(...getNpmCommand([...args, '--package-lock-only', '--include=optional', '--include=peer']), {
      cwd,
      encoding: 'utf8',
      maxBuffer: 1e8,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
  } finally {
    rmSync(temporary, { recursive: true });
  }
}
