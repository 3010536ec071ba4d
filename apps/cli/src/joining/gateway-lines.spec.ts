import { listGatewaySteps } from '@secagg/host/gateway-lines';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { listGatewayLines } from './gateway-lines';

const pairs = { models: ['m'], maxRequests: 100 };

it("prints lines with the node's port and without JSON escapes", () => {
  const text = JSON.stringify(listGatewayLines(createSignedLayout({ input: 'requests', pairs }), { port: 9123 }));
  expect(text).toContain('ROUTER_NODE_URL=http://127.0.0.1:9123');
  expect(text).not.toMatch(/8500|\\/);
});

it.each([{ input: 'requests' }, { input: 'signals', pairs }] as const)(
  'prints nothing for the layout %j',
  (options) => {
    expect(listGatewayLines(createSignedLayout(options), {})).toBeUndefined();
  },
);

it.each([
  [{ tokenFile: 'token.key' }, 'secagg send FILE'],
  [{ port: 9123 }, 'secagg send FILE --node http://127.0.0.1:9123'],
])('shows how to send an exported log with the settings %j', (settings, command) => {
  const lines = listGatewayLines(createSignedLayout({ input: 'requests', pairs }), settings);
  expect(listGatewaySteps(lines ?? {}).map(({ commands }) => commands)).toContainEqual([command]);
});

describe('for a node that other containers can reach', () => {
  const list = (settings: object): string =>
    JSON.stringify(listGatewayLines(createSignedLayout({ input: 'requests', pairs }), settings));

  it.each([
    [{ host: '::', allowedHosts: ['*', 'node'] }, 'URL=http://node:8500'],
    [{ host: '::', allowedHosts: '["node", "sidecar"]' }, 'URL=http://node:8500'],
    [{ host: '::', allowedHosts: '{node}' }, 'URL=http://node:8500'],
    [{ host: '::', allowedHosts: '[]' }, 'Set SECAGG_ALLOWED_HOSTS'],
    [{ host: '::', allowedHosts: '["node]' }, 'Set SECAGG_ALLOWED_HOSTS'],
    [{ host: '172.17.0.1' }, 'URL=http://172.17.0.1:8500'],
    [{ host: 'fd00::1' }, 'http://[fd00::1]:8500'],
    [{ host: '::' }, 'Set SECAGG_ALLOWED_HOSTS'],
    [{ tokenFile: 'token.key' }, 'requires its token'],
    [{ token: 'a-secret-of-some-length' }, 'For LiteLLM, set ROUTER_NODE_TOKEN'],
  ])('follows the settings %j', (settings, text) => expect(list(settings)).toContain(text));

  it('never includes the token', () => expect(list({ token: 'a-secret-of-some-length' })).not.toContain('a-secret'));
});
