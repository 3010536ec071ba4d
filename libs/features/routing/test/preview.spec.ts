import { Gateway } from './gateway';

const request = { default_model: 'third', can_score: true };

describe('in a preview', () => {
  it.each([[undefined], [0.5]])('only scored requests leave the default model (ceiling: %s)', (maxCostRatio) => {
    const gateway = new Gateway(1, { preview: true, scoredShare: 0.3, maxCostRatio });
    const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: usd });
    const prices = { first: price(1e-7), second: price(1e-7), third: price(1e-6) };
    const moved = Array.from({ length: 300 }, () => gateway.route({ ...request, prices })).filter(
      ({ best }) => best !== 'third',
    );
    expect(moved.length).toBeGreaterThan(30);
    expect(moved.every((answer) => answer.score_requested && answer.reason === 'explore')).toBe(true);
  });

  it('a request with its own score stays on the default model', () => {
    const answer = new Gateway(1, { preview: true }).route({ default_model: 'third', weights: { success: 1 } });
    expect(answer).toMatchObject({ best: 'third', reason: 'default', fallbacks: ['first', 'second'] });
  });

  it('requests still avoid a default model that is down', () => {
    const gateway = new Gateway(1, { preview: true });
    gateway.route({ default_model: 'third' });
    gateway.report('third', 'account', {}, 5);
    expect(gateway.route({ default_model: 'third' })).toMatchObject({ best: 'first', reason: 'ranked' });
  });
});
