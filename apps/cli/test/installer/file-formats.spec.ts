/** Tests the installer's parsers of environment files, units and nginx sites. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { parseUneditedSite, renderSite } from '../../src/installer/coordinator/site-template';
import { readShipped } from '../../src/system/layout';
import { parseVariableList, parseVariables, setVariables } from '../../src/system/environment-file';
import { extractEdits } from '../../src/installer/unit-edits';
import { readReleased, RELEASED_UNITS } from './test-machine';

describe('an environment file', () => {
  const value = fc.string({ unit: fc.constantFrom(...' a=#;$`"\'\\é'.split('')) });

  it('follows the quoting of systemd', () => {
    const text = '# A=0\n; A=0\n A = one two \r\nB="x \\" \\n"\nC=\'a\nD=b\'\nE=a\\\nb\nexport F=1\nG=';
    expect(parseVariables(text)).toEqual({ A: 'one two', B: 'x " \\n', C: 'a\nD=b', E: 'ab', G: '' });
  });

  it('returns any value that was set, and retains the others', async () => {
    const variables = fc.dictionary(fc.constantFrom('A', 'B', 'C'), value);
    await fc.assert(
      fc.property(variables, variables, (first, second) => {
        const text = setVariables(setVariables("# It's a note", first), second);
        expect(parseVariables(text)).toEqual({ ...first, ...second });
        expect(text.split('\n')[0]).toBe("# It's a note");
      }),
    );
  });

  it('replaces every assignment of a variable', () => expect(setVariables('A=1\nA=2', { A: '3' })).toBe('A=3\nA=3'));

  it('rejects a value that would add a line', () =>
    expect(() => setVariables('', { A: '1\nB=2' })).toThrow('line break'));
});

it('parses the variables that systemctl shows', () =>
  expect(parseVariableList('A=1 "B=two \\"words\\"" C=x=y')).toEqual({ A: '1', B: 'two "words"', C: 'x=y' }));

describe.each(readdirSync(RELEASED_UNITS))('the files of %s', (version) => {
  const units = readdirSync(join(RELEASED_UNITS, version)).filter((name) => name.startsWith('secagg-'));

  it.each(units)('include an unedited %s', (unit) => {
    expect(extractEdits(unit, readReleased(version, unit), () => false)).toEqual({ dropIn: '', lost: [] });
  });

  it('include an unedited site', () => {
    const text = readReleased(version, 'secagg.conf').replaceAll('secagg.example', 'fleet.test');
    expect(parseUneditedSite(text)).toEqual({ host: 'fleet.test', port: 8400, ipv6: true, http2: expect.any(String) });
  });
});

describe('an edited unit', () => {
  const UNIT = 'secagg-coordinator.service';
  const shipped = readShipped(`systemd/${UNIT}`);
  const toDropIn = (text: string): string => extractEdits(UNIT, text, () => false).dropIn;

  it('replaces a changed command instead of adding a second', () => {
    const edited = shipped
      .replace('ExecStart=', 'ExecStart=/bin/wrap\\\n')
      .replace('Wants=', 'Requires=db.service\nWants=');
    expect(toDropIn(edited)).toBe(
      '[Unit]\nRequires=db.service\n[Service]\nExecStart=\nExecStart=/bin/wrap /opt/secagg/bin/secagg coordinator\n',
    );
  });

  it('retains a line at any position, with either line ending', async () => {
    const lines = shipped.split('\n');
    const position = fc.integer({ min: lines.indexOf('[Service]') + 1, max: lines.indexOf('[Install]') });
    await fc.assert(
      fc.property(position, fc.constantFrom('\n', '\r\n'), (at, ending) => {
        const edited = [...lines.slice(0, at), '# A note', ' Nice=5', ...lines.slice(at)].join(ending);
        expect(toDropIn(edited)).toBe('[Service]\nNice=5\n');
      }),
    );
  });

  it('retains the mode of another state directory', () =>
    expect(toDropIn(shipped.replace('StateDirectory=secagg-coordinator', 'StateDirectory=own'))).toBe(
      '[Service]\nStateDirectory=\nStateDirectory=own\nStateDirectoryMode=0700\n',
    ));

  it('retains the quotes of a variable', () =>
    expect(toDropIn(shipped.replace('NODE_ENV', `"A=1 \\" 2" B='3 4' NODE_ENV`))).toBe(
      `[Service]\nEnvironment="A=1 \\" 2"\nEnvironment=B='3 4'\n`,
    ));

  it.each([
    ['ProtectHome', 'no'],
    ['PrivateTmp', 'no'],
    ['WorkingDirectory', ''],
    ['SystemCallFilter', ''],
    ['CapabilityBoundingSet', '~'],
  ])('restores the default of a deleted %s', (name, value) =>
    expect(toDropIn(shipped.replace(new RegExp(`^${name}=.*`, 'gm'), ''))).toBe(`[Service]\n${name}=${value}\n`),
  );
});

describe('the current site', () => {
  const site = fc.record({
    host: fc.oneof(fc.domain(), fc.constantFrom('server', 'secagg', 's')),
    port: fc.integer({ min: 1, max: 65_535 }),
    ipv6: fc.boolean(),
    http2: fc.constantFrom('directive' as const, 'parameter' as const, 'off' as const),
  });

  it('is recognised with any host, port and protocols', () =>
    fc.assert(fc.property(site, (given) => void expect(parseUneditedSite(renderSite(given))).toEqual(given))));

  it('counts as edited after any insertion', () =>
    fc.assert(
      fc.property(site, fc.nat(2500), (given, at) => {
        const text = renderSite(given);
        expect(parseUneditedSite(`${text.slice(0, at)}x${text.slice(at)}`)).toBeUndefined();
      }),
    ));
});
