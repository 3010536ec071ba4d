import { sampleNormal } from '@secagg/priors/internal/prior';
import { type CallOutcome } from '../src';
import { Gateway } from './gateway';

let gateway: Gateway;
beforeEach(() => (gateway = new Gateway()));

const choose = (caller?: string) => gateway.route({ caller }).best;
function reportSilences(waitedMs: number, fields: Partial<CallOutcome> = {}, isPending = false): void {
  for (let i = 0; i < 6; i++) gateway.reportSilence(waitedMs, fields, isPending);
}

describe('when a model usually answers in half a second', () => {
  beforeEach(() => gateway.report('first', undefined, { caller: 'patient' }, 20));

  it('ignores calls that were abandoned early', () => {
    reportSilences(700);
    expect(gateway.getHealth()?.recent_failures).toBe(0);
  });

  it('needs ten abandoned calls if the timeout is tight', () => {
    const choices = Array.from({ length: 10 }, () => (gateway.reportSilence(1000), choose()));
    expect(choices.indexOf('second')).toBe(9);
  });

  it("applies one caller's abandoned calls only to that caller", () => {
    for (let i = 0; i < 10; i++) reportSilences(2000, { caller: 'impatient' });
    expect(['impatient', 'patient', undefined].map(choose)).toEqual(['second', 'first', 'first']);
  });

  it('leaves the model while its calls are still waiting', () => {
    gateway.nowMs += 30_000;
    reportSilences(30_000, {}, true);
    expect(choose()).toBe('second');
  });

  it('ignores waiting calls if the model answers later calls', () => {
    reportSilences(30_000, {}, true);
    expect(choose()).toBe('first');
  });

  it('returns to the model as soon as a waiting call succeeds', () => {
    gateway.nowMs += 30_000;
    reportSilences(30_000, {}, true);
    gateway.report('first', undefined, { latencyMs: 35_000 });
    expect(gateway.getHealth()?.health).toBe('healthy');
  });

  it('counts a call once, when its wait first becomes unusual', () => {
    for (const waitedMs of [1000, 30_000, 120_000]) gateway.reportSilence(waitedMs, { id: 'call' });
    expect(gateway.getHealth()?.recent_failures).toBe(1);
  });

  it("is not delayed by another caller's slow prompts", () => {
    gateway.report('first', undefined, { caller: 'slow', latencyMs: 100_000 }, 100);
    reportSilences(2000, { caller: 'patient' });
    expect(choose('patient')).toBe('second');
  });
});

describe('when streams start quickly and last a minute', () => {
  beforeEach(() => gateway.report('first', undefined, { latencyMs: 60_000, firstContentMs: 500 }, 20));

  it.each([
    [true, 'second'],
    [false, 'first'],
  ])('compares a wait with the first content if isStream is %s', (isStream, model) => {
    reportSilences(10_000, { silence: { waitedMs: 10_000, isStream } });
    expect(choose()).toBe(model);
  });

  it('is not reassured when a stream that started earlier finishes', () => {
    gateway.nowMs += 30_000;
    reportSilences(30_000, { silence: { waitedMs: 30_000, isStream: true, isPending: true } }, true);
    gateway.report('first', undefined, { latencyMs: 60_000, firstContentMs: 500 });
    expect(choose()).toBe('second');
  });
});

describe.each([0, 1, 3, 20])("when %d callers abandon the slowest sixth of a slow model's calls", (callers) => {
  const TIMEOUT_MS = 52_000;

  /** Returns true if the request went to the model, whose times are log-normal with a median of 20 seconds. */
  function call(isSilent = false): boolean {
    const caller = gateway.drawCaller(callers);
    const latencyMs = isSilent ? Infinity : 20_000 * Math.exp(sampleNormal(gateway.random));
    const isChosen = choose(caller) === 'first';
    gateway.nowMs += TIMEOUT_MS;
    if (isChosen && latencyMs > TIMEOUT_MS) gateway.reportSilence(TIMEOUT_MS, { caller });
    else if (isChosen) gateway.report('first', undefined, { caller, latencyMs });
    return isChosen;
  }
  const countChosen = (count: number, isSilent = false): number =>
    Array.from({ length: count }, () => call(isSilent)).filter(Boolean).length;

  beforeEach(() => countChosen(200));

  it('stays with the model', () => expect(countChosen(2000)).toBeGreaterThan(1960));

  it('still leaves the model if it stops answering', () => {
    countChosen(callers > 1 ? 20 : 10, true);
    expect(gateway.getHealth()?.health).not.toBe('healthy');
  });
});

describe('when a model has not answered yet', () => {
  it.each([
    [120_000, 'first'],
    [480_000, 'second'],
  ])('after calls have been waiting for %d ms, chooses %s', (waitedMs, model) => {
    reportSilences(waitedMs, {}, true);
    expect(choose()).toBe(model);
  });

  it('returns to it when the first answer shows that it is slow', () => {
    reportSilences(10_000);
    expect(choose()).toBe('second');
    gateway.report('first', undefined, { latencyMs: 40_000 });
    reportSilences(10_000);
    expect(choose()).toBe('first');
  });
});
