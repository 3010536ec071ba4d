import { addStatistics, noOwnStatistics, priorOptionsSchema, statisticsOf } from '.';
import { catalogueOf } from './catalogue';

type Calls = readonly (readonly [count: number, inputTokens: number | undefined, outputTokens: number])[];

function estimate(calls: Record<string, Calls>) {
  const own = (key: string) => {
    const statistics = calls[key].reduce((total, [count, input, output]) => {
      const tokens = input === undefined ? undefined : input + output;
      return addStatistics(total, statisticsOf({ success: true, latency_s: 1, tokens, output_tokens: output }), count);
    }, noOwnStatistics);
    return [{ timeMs: 0, statistics }];
  };
  const { outputTokens } = catalogueOf(Object.keys(calls), { rounds: [], own, nowMs: 0 }, priorOptionsSchema.parse({}));
  return Object.fromEntries(outputTokens ?? []);
}

it('does not penalise the model that receives the long prompts', () => {
  const short = (count: number) => [count, 100, 200] as const;
  const long = (count: number) => [count, 1000, 2000] as const;
  const lengths = estimate({ 'small:t': [short(880), long(10)], 'large:t': [short(20), long(90)] });
  expect(lengths).toEqual({ 'small:t': expect.closeTo(380), 'large:t': expect.closeTo(380) });
});

it('uses the plain mean if the sizes of the prompts are unknown', () => {
  const lengths = estimate({ 'a:t': [[1000, undefined, 100]], 'b:t': [[1000, undefined, 400]] });
  expect(lengths).toEqual({ 'a:t': expect.closeTo(100, 0), 'b:t': expect.closeTo(400, 0) });
});

it("predicts an unused pair from its model's verbosity", () => {
  const lengths = estimate({ 'a:t': [[99, 50, 100]], 'b:t': [[99, 50, 400]], 'a:u': [[99, 50, 1000]], 'b:u': [] });
  expect(lengths['b:u']).toBeGreaterThan(2500);
  expect(lengths['b:u']).toBeLessThan(4000);
});
