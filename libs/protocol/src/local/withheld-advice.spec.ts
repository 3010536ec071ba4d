import { explainEmptySignal } from './withheld-advice';

const KEY = 'm:t';

function explain(reason: string, details = {}): string | undefined {
  const result = {
    signal: { reward_signals: {} },
    without_latency: { [KEY]: { success_rate: 1, total_samples: 9000 } },
    details: { [KEY]: details },
    withheld: [{ key: KEY, measure: 'avg_latency', reason }],
  };
  return explainEmptySignal(result as never, {} as never).message;
}

describe('when no pair has a measured latency', () => {
  it('names the option that raises the bound of a clipped latency', () => {
    const message = explain('lower_bound', { clipped: { avg_latency: { share: 0.5, raise: 'latencyBoundSeconds' } } });
    expect(message).toMatch(/only a lower bound.*Raise latencyBoundSeconds/);
    expect(message).not.toContain('enough requests');
  });

  it('reports that too few routers supplied an encrypted latency', () =>
    expect(explain('few_suppliers')).toContain('fewer than two routers supplied enough values: the latency of m:t'));

  it('reports too few requests for a noisy latency', () => expect(explain('noise')).toContain('enough requests'));
});
