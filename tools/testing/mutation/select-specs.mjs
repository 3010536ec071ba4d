/** Selects the specs that are expected to notice a bug in a source file. */
import { existsSync, readFileSync } from 'node:fs';

/** These specs run built services or take minutes. A mutant exists only in the source that Jest loads. */
const UNSUITABLE = /^apps\/[^/]+\/test\/(?!quotas\/)|\.scheduled\.spec\.ts$/;

/**
 * Returns the paths in the table of each claim on the auditors' page.
 * @returns {string[][]}
 */
function readClaims() {
  return readFileSync('docs/design/audit.md', 'utf8')
    .split(/^### /m)
    .map((claim) =>
      [...claim.matchAll(/^\| (?:Source|Specs) \| `(.+?)` \|(.+)\|/gm)].flatMap(([, directory, files]) =>
        [...files.matchAll(/`(.+?)`/g)].map(([, file]) => `${directory}/${file}`),
      ),
    );
}

/**
 * Returns the spec next to a file, and the specs of its project that the auditors' page lists for the file's claims.
 * @param {string} file A path relative to the workspace, which must be the working directory.
 * @returns {string[]}
 */
export function selectSpecs(file) {
  const project = `${file.split('/src/')[0]}/`;
  const listed = readClaims().flatMap((paths) => (paths.includes(file) ? paths : []));
  const adjacent = ['.spec.ts', '.slow.spec.ts'].map((suffix) => file.replace(/\.ts$/, suffix));
  return [...new Set([...adjacent, ...listed])].filter(
    (path) => path.endsWith('.spec.ts') && path.startsWith(project) && !UNSUITABLE.test(path) && existsSync(path),
  );
}
