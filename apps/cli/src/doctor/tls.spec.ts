import { checkSite } from '@secagg/host/tls/site-check';
import { findMissingSiteFile } from '@secagg/host/tls/site-files';
import { findTarget } from '../../test/support/find-target';
import { examine } from './service';

jest.mock('@secagg/host/tls/site-check', () => ({
  ...jest.requireActual<object>('@secagg/host/tls/site-check'),
  checkSite: jest.fn(),
}));
jest.mock('@secagg/host/tls/site-files', () => ({
  ...jest.requireActual<object>('@secagg/host/tls/site-files'),
  findMissingSiteFile: jest.fn(),
}));

const DAY_MS = 86_400_000;

beforeEach(() => void jest.replaceProperty(process, 'env', {}));
afterEach(() => jest.restoreAllMocks());

describe('on a server whose coordinator is not running', () => {
  it.each([
    [60, 'tls_certificate', 'ok'],
    [1, 'tls_certificate_ends', 'ok'],
    [-1, 'tls_certificate_ends', 'fault'],
  ])("reports the site's certificate with %i days left", async (days, check, state) => {
    const expiresMs = Date.now() + days * DAY_MS;
    const expiries = [{ certificate: 'server', expiresMs, lifetimeMs: 90 * DAY_MS }] as const;
    jest.mocked(checkSite).mockResolvedValue({ expiries });
    const findings = (await examine(findTarget(), [], undefined, false)).filter((finding) =>
      finding.check.startsWith('tls_'),
    );
    expect(findings).toMatchObject([
      { check, state, detail: expect.stringContaining(new Date(expiresMs).toISOString()) },
    ]);
  });

  it('fails if a file of the site has been deleted', async () => {
    jest.mocked(checkSite).mockResolvedValue({ cause: 'nginx is not running' });
    jest.mocked(findMissingSiteFile).mockReturnValueOnce('/etc/nginx/tls/fleet.pem');
    expect(await examine(findTarget(), [], undefined, false)).toContainEqual(
      expect.objectContaining({ check: 'tls_file_missing', state: 'fault' }),
    );
  });
});
