import { createSignedLayout } from '@secagg/schema/internal';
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
