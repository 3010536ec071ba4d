/** Checks that the chart gives a sidecar and its gateway the same token. test/chart-fleet.full.spec.ts runs the sidecar. */
import { findContainers, helm, listPods, renderChart, values } from './chart';

const SECRET = 'fleet-router-0-sidecar-token';

(helm === undefined ? describe.skip : describe)('an invited sidecar', () => {
  it('shares a generated token with its gateway', () => {
    const resources = renderChart(...values, '--set', 'nodes[0].app[0].env[0].name=OWN');
    const [gateway] = findContainers(resources, 'litellm');
    const secret = resources.find(({ metadata }) => metadata.name === SECRET);
    expect(atob(secret?.data?.token ?? '')).toMatch(/^\w{43}$/);
    expect(listPods(resources)[1].volumes).toContainEqual({
      name: 'secagg-token',
      secret: { secretName: SECRET, defaultMode: expect.any(Number) as number },
    });
    // Kubernetes expands only references to earlier variables.
    expect(gateway.env?.slice(-2)).toEqual([
      { name: 'ROUTER_NODE_TOKEN', valueFrom: { secretKeyRef: { name: SECRET, key: 'token' } } },
      { name: 'OWN' },
    ]);
  });

  it.each(['node.env.SECAGG_TOKEN_FILE=/own', 'nodes[0].env.SECAGG_TOKEN.valueFrom.secretKeyRef.name=own'])(
    'gets no generated token with %s',
    (choice) => {
      expect(JSON.stringify(renderChart(...values, '--set', choice))).not.toMatch(/sidecar-token|ROUTER_NODE_TOKEN/);
    },
  );
});
