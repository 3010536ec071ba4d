/** Checks whom the chart's network policies admit. In a policy, a rule without peers admits everyone. */
import { helm, renderChart, sharedValues, values } from './chart';

interface Rule {
  readonly from?: readonly object[];
  readonly ports: readonly { readonly port: number | string; readonly endPort?: number }[];
}

/** Returns the peers of each rule that covers one of the ports. */
const listPeers = (args: readonly string[], wanted: readonly (number | string)[]): Rule['from'][] =>
  renderChart(...args)
    .filter(({ kind }) => kind === 'NetworkPolicy')
    .flatMap(({ spec }) => (spec as { ingress: readonly Rule[] }).ingress)
    .filter(({ ports }) =>
      ports.some(({ port, endPort = port }) => wanted.some((candidate) => candidate >= port && candidate <= endPort)),
    )
    .map(({ from }) => from);

const MONITOR_PORTS = ['monitor', 9500];

(helm === undefined ? describe.skip : describe)("the chart's network policies", () => {
  it('admit the monitoring namespace to the monitor ports', () => {
    const peers = [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'monitoring' } } }];
    expect(listPeers(values, MONITOR_PORTS)).toEqual([peers, peers]);
  });

  it("let the coordinator reach only its database and the name servers, including OpenShift's", () => {
    const policy = renderChart(...values).find(({ kind }) => kind === 'NetworkPolicy')?.spec as { egress: Rule[] };
    const dns = [53, 5353].flatMap((port) => ['UDP', 'TCP'].map((protocol) => ({ port, protocol })));
    expect(policy.egress.flatMap(({ ports }) => ports)).toEqual([{ port: 5432 }, ...dns]);
  });

  describe.each(['[]', 'null', '""'])('with the peers %s', (empty) => {
    it('admit no one to the monitor ports', () => {
      expect(listPeers([...values, '--set-json', `networkPolicy.monitoring=${empty}`], MONITOR_PORTS)).toEqual([]);
    });

    it("admit only the chart's gateway to a shared node", () => {
      expect(listPeers([...sharedValues, '--set-json', `networkPolicy.gateways=${empty}`], ['api', 8500])).toEqual([
        [{ podSelector: { matchLabels: { 'secagg/gateway': 'router-0' } } }],
      ]);
    });
  });
});
