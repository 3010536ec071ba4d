/**
 * Fails unless a version is absent from the repository's releases and from its container registry:
 *
 *   node tools/build/check-unpublished.mjs VERSION REGISTRY_URL NAME...
 *
 * With a read-only token, set REGISTRY_ACCESS to `pull`.
 *
 * This script uses HTTP directly, because `docker` and `gh` exit with the same status for a missing version and for an
 * outage. It imports no package, because it runs with the release workflow's permission to publish.
 */
const { GH_TOKEN, GITHUB_ACTOR, GITHUB_API_URL, GITHUB_REPOSITORY, REGISTRY_ACCESS = 'pull,push' } = process.env;
const [version, registryUrl, ...names] = process.argv.slice(2);

/** A registry can respond with 404 if the request does not accept the type of an existing manifest. */
const MANIFEST_TYPES = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.docker.distribution.manifest.v2+json',
];

async function request(url, options, statuses = [200]) {
  const response = await fetch(url, options);
  if (statuses.includes(response.status)) return response;
  throw new Error(`cannot check ${url}: expected status ${statuses.join(' or ')}, got ${response.status}`);
}

/** Searches the whole list, because a lookup by tag omits drafts. */
async function hasRelease() {
  const headers = { authorization: `Bearer ${GH_TOKEN}` };
  for (let page = 1; ; page++) {
    const response = await request(`${GITHUB_API_URL}/repos/${GITHUB_REPOSITORY}/releases?page=${page}`, { headers });
    const releases = await response.json();
    if (releases.length === 0) return false;
    if (releases.some((release) => release.tag_name === `v${version}`)) return true;
  }
}

async function hasManifest(name) {
  const { origin, host, pathname } = new URL(`${registryUrl}/${name}`);
  const query = `service=${host}&scope=repository:${pathname.slice(1)}:${REGISTRY_ACCESS}`;
  const credentials = Buffer.from(`${GITHUB_ACTOR}:${GH_TOKEN}`).toString('base64');
  const login = await request(`${origin}/token?${query}`, { headers: { authorization: `Basic ${credentials}` } });
  const { token } = await login.json();
  const headers = { authorization: `Bearer ${token}`, accept: MANIFEST_TYPES.join(', ') };
  const response = await request(
    `${origin}/v2${pathname}/manifests/${version}`,
    { method: 'HEAD', headers },
    [200, 404],
  );
  return response.ok;
}

const existing = (await hasRelease()) ? ['a release'] : [];
for (const name of names) if (await hasManifest(name)) existing.push(name);
if (existing.length > 0) {
  console.error(`version ${version} already exists as ${existing.join(', ')}; release a new version instead`);
  process.exitCode = 1;
}
