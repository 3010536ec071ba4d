import * as fc from 'fast-check';
import { checkOptions, type OptionList } from './options';

interface Options {
  readonly owners?: string;
  readonly minParticipants?: number;
  readonly timeoutMs?: number;
  readonly privacy?: { readonly epsilon?: number; readonly deltaInverse?: number };
}

const LIST: OptionList<Options> = {
  owners: 'sensitive',
  minParticipants: 'sensitive',
  timeoutMs: 'plain',
  privacy: { epsilon: 'sensitive', deltaInverse: 'sensitive' },
};

let calls = 0;
const check = (options: unknown, isStrict = false, caller = `caller${calls++}`) =>
  checkOptions(caller, options, LIST, { isStrict, aliases: { delta: 'privacy.deltaInverse' } });

const warn = jest.spyOn(process, 'emitWarning').mockImplementation();
beforeEach(() => warn.mockClear());
afterAll(() => warn.mockRestore());

describe('a key that resembles a missing sensitive option', () => {
  it.each([
    [{ epsilon: 0.1 }, 'privacy.epsilon'],
    [{ privacyEpsilon: 0.1 }, 'privacy.epsilon'],
    [{ 'privacy.epsilon': 0.1 }, 'privacy.epsilon'],
    [{ Privacy: { epsilon: 0.1 } }, 'privacy'],
    [{ privacy: { owners: 'one' } }, 'owners'],
    [{ privacy: { delta: 1e-9 } }, 'privacy.deltaInverse'],
    [{ delta: 1e-9, privacy: { epsilon: 1 } }, 'privacy.deltaInverse'],
    [{ MIN_PARTICIPANTS: 5 }, 'minParticipants'],
    [{ min_participant: 5 }, 'minParticipants'],
    [{ onwers: 'one' }, 'owners'],
    [{ owner: 'one', owners: undefined, label: 'x' }, 'owners'],
  ])('is rejected in %j', (options, meant) => {
    const message = expect.stringMatching(new RegExp(`; use ${meant}$`));
    expect(() => check(options)).toThrow(expect.objectContaining({ code: 'invalid', message }));
    expect(warn).not.toHaveBeenCalled();
  });

  it('is rejected after any slip of one letter', async () => {
    const name = 'minParticipants';
    const letter = fc.constantFrom('', ...'abcdefghijklmnopqrstuvwxyz');
    await fc.assert(
      fc.property(fc.nat(name.length), fc.nat(1), letter, (at, removed, inserted) => {
        const key = name.slice(0, at) + inserted + name.slice(at + removed);
        fc.pre(key !== name);
        expect(() => check({ [key]: 5 })).toThrow(`use ${name}`);
      }),
    );
  });
});

describe('any other unknown key', () => {
  it.each<object>([
    { label: 'a secret' },
    { privacy: { note: 'a secret' } },
    { owner: 'a secret', owners: 'one' },
    { epsilon: 'a secret', privacy: { epsilon: 1 } },
    { owner: undefined },
    { own: 'a secret' },
    { constructor: 'a secret' },
    { timeout_ms: 'a secret' },
  ])('causes one warning without its value in %j', (options) => {
    const caller = `repeated${calls++}`;
    check(options, false, caller);
    check(options, false, caller);
    expect(warn.mock.calls).toEqual([[expect.not.stringContaining('secret'), { code: 'secagg_unknown_option' }]]);
  });

  it('is rejected if the options are strict', () => {
    expect(() => check({ timeout_ms: 1 }, true)).toThrow('use timeoutMs');
  });
});

it.each([{}, { privacy: null }, { privacy: false }, { owners: 'one', privacy: { epsilon: 1 } }])(
  'accepts %j silently',
  (options) => {
    check(options);
    expect(warn).not.toHaveBeenCalled();
  },
);

it.each([null, 0.1, { privacy: 0.1 }])('rejects %j instead of an object', (options) => {
  expect(() => check(options)).toThrow('expected an object');
});

it('stops warning after a thousand different keys', () => {
  check(Object.fromEntries(Array.from({ length: 2000 }, (_, i) => [`key${i}`, i])));
  expect(warn.mock.calls.length).toBeLessThanOrEqual(1000);
});
