/** The commands and the installer must both see the variables that systemd gives the service. */
import { needsLinux } from '@secagg/test-support/platform';
import { listServices } from '../../src/system/installed-services';
import { type Machine } from '../../src/system/machine';
import { readUnitVariables } from '../../src/system/systemd';
import { TestHost } from './test-host';

const FILES = {
  'a/10.env': 'PORT=1\nFIRST=1',
  'a/20.env': 'PORT=2',
  'a/.hidden.env': 'HIDDEN=1',
  'a/30+env': 'PORT=3',
  'a/directory.env/file': '',
  'b/10.env': 'PORT=4',
};
const file = (pattern: string): string => `EnvironmentFiles=/etc/${pattern} (ignore_errors=yes)\n`;

needsLinux(describe, 'systemd')("a unit's variables", () => {
  let host: TestHost;
  beforeAll(() => {
    host = new TestHost();
    host.install('coordinator');
    for (const [path, text] of Object.entries(FILES)) host.write(`/etc/${path}`, text);
  });
  afterAll(() => host.close());

  it.each([
    ['a wildcard, in the order of the names', file('a/*.env'), { PORT: '2', FIRST: '1' }],
    ['a wildcard for a directory', file('?/10.env'), { PORT: '4', FIRST: '1' }],
    ['a range', file('a/[2-3]0*'), { PORT: '3' }],
    ['an excluded character', file('a/[!1]0.env'), { PORT: '2' }],
    ['a leading dot', file('a/.*'), { HIDDEN: '1' }],
    ['missing files', `${file('c/*')}${file('a/none')}Environment=PORT=0`, { PORT: '0' }],
    ['files in their own order', `${file('b/10.env')}${file('a/20.env')}Environment=PORT=0`, { PORT: '2' }],
    ['an unset name', `${file('a/10.env')}Environment=A=1\nUnsetEnvironment=PORT A`, { FIRST: '1' }],
    ['an unset assignment', 'Environment="A=x y" B=2\nUnsetEnvironment="A=x y" B=3', { B: '2' }],
  ])('follow %s', (_, properties, expected) => {
    host.properties = properties;
    expect(listServices(host)[0].variables).toEqual(expected);
    expect(readUnitVariables(host as unknown as Machine, 'secagg-coordinator.service')).toEqual(expected);
  });
});
