/** Checks that an upgrade retains the effect of the operator's edits, or changes nothing. */
import { needsLinux } from '@secagg/test-support/platform';
import { readShipped } from '../../src/system/layout';
import { type UnitProcess } from './systemd-double';
import { readReleased, TestMachine, UNITS } from './test-machine';

const [COORDINATOR, NODE] = ['secagg-coordinator.service', 'secagg-join.service'];
const onLinux = needsLinux(describe, 'systemd');
let machine: TestMachine;

function edit(unit: string, from: string | RegExp, to: string): void {
  const text = machine.read(`${UNITS}/${unit}`);
  expect(text).toMatch(from);
  machine.write(`${UNITS}/${unit}`, text.replace(from, to));
}

/** Returns the user, the variables and the environment files of the latest start. */
function describeProcess(unit: string): object {
  const { user, variables, definition, failure } = machine.systemd.processes.get(unit) as UnitProcess;
  const files = definition.EnvironmentFile?.filter((file) => machine.has(file.replace(/^-/, '')));
  return { user, variables, failure, files: files ?? [], directory: definition.WorkingDirectory?.[0] };
}

function restart(unit: string): object {
  for (const args of [['daemon-reload'], ['restart', unit]]) machine.run(['systemctl', ...args]);
  expect([...machine.running]).toContain(unit);
  return describeProcess(unit);
}

/** An upgrade changes the coordinator's user and token, unless the operator has chosen others. */
function withOwnNames(unit: string, process: object): object {
  if (unit !== COORDINATOR) return process;
  const text = JSON.stringify(process).replace('"user":"secagg"', '"user":"secagg-coordinator"');
  return JSON.parse(text.replace('/monitor.key', '/coordinator-monitor.key')) as object;
}

async function expectSameProcess(unit: string): Promise<void> {
  const before = withOwnNames(unit, restart(unit));
  await machine.install();
  expect(machine.read(`${UNITS}/${unit}`)).toBe(readShipped(`systemd/${unit}`));
  expect(describeProcess(unit)).toEqual(before);
}

function createMachine(version: string): void {
  machine = new TestMachine();
  for (const unit of [COORDINATOR, NODE]) machine.write(`${UNITS}/${unit}`, readReleased(version, unit));
  machine.write('/etc/secagg/monitor.key', 'a'.repeat(64), 0o600);
  machine.addUser('secagg', '/etc/secagg/monitor.key');
  for (const name of ['join', 'own']) machine.write(`/etc/secagg/${name}.env`, `SECAGG_DATA_DIR=/srv/${name}\n`);
}

onLinux.each(['0.15.0', '0.16.0', '0.17.0'])('an upgrade from %s', (version) => {
  beforeEach(() => createMachine(version));

  it.each([
    ['a deleted data directory', COORDINATOR, / SECAGG_DATA_DIR=\S+/, ''],
    ['a deleted line of variables', COORDINATOR, /^Environment=SECAGG_MONITOR.*/m, ''],
    ['a deleted token', COORDINATOR, / SECAGG_MONITOR_TOKEN_FILE=\S+/, ''],
    ['another configuration file', COORDINATOR, '=/etc/secagg/coordinator.json', '=/srv/own.json'],
    ['a variable that a later line overrides', COORDINATOR, 'UMask', 'Environment=SECAGG_DATA_DIR=/srv\nUMask'],
    ['a deleted working directory', COORDINATOR, /^WorkingDirectory=.*/m, ''],
    ['a deleted user', COORDINATOR, /^User=.*/m, ''],
    ['another environment file', NODE, 'join.env', 'own.env'],
    ['an earlier environment file', NODE, 'UMask', 'EnvironmentFile=/etc/secagg/own.env\nUMask'],
  ])('retains %s', (_, unit, from, to) => {
    edit(unit, from, to);
    return expectSameProcess(unit);
  });

  it('does not begin to read a file of proxy variables', () => {
    machine.write(`${UNITS}/${NODE}`, machine.read(`${UNITS}/${NODE}`).replace(/^.*proxy.*\n/gm, ''));
    machine.write('/etc/secagg/node-proxy.env', 'HTTPS_PROXY=http://proxy.test\n');
    return expectSameProcess(NODE);
  });
});

onLinux('an edited unit', () => {
  const DROP_INS = `${UNITS}/${COORDINATOR}.d`;
  const add = (line: string): void => edit(COORDINATOR, 'UMask', `${line}\nUMask`);
  beforeEach(() => createMachine('0.16.0'));

  it('retains the first edit after a second', async () => {
    add('Environment=DATABASE_URL=postgres:///first');
    await expectSameProcess(COORDINATOR);
    add('Environment=DATABASE_URL=postgres:///ignored SECAGG_PORT=8401');
    edit(COORDINATOR, / SECAGG_DATA_DIR=\S+/, '');
    await expectSameProcess(COORDINATOR);
    expect(describeProcess(COORDINATOR)).toMatchObject({
      variables: { DATABASE_URL: 'postgres:///first', SECAGG_PORT: '8401' },
    });
  });

  it('retains the variables of other drop-ins', () => {
    machine.write(`${UNITS}/secagg-.service.d/ca.conf`, '[Service]\nEnvironment=A=1\n');
    machine.write(`${DROP_INS}/override.conf`, '[Service]\nEnvironment=SECAGG_DATA_DIR=/srv\n');
    edit(COORDINATOR, / SECAGG_DATA_DIR=\S+/, '');
    return expectSameProcess(COORDINATOR);
  });

  it.each([`${UNITS}/${COORDINATOR}`, `${DROP_INS}/00-edits.conf`])('stays private if %s is private', async (path) => {
    machine.write(`${DROP_INS}/00-edits.conf`, '');
    machine.run(['chmod', '600', path]);
    add('Environment=DATABASE_URL=postgres://user:password@database');
    await machine.install();
    expect(machine.listAccess(DROP_INS)).toEqual({ '00-edits.conf': 'root:root 600' });
  });

  it('stops the upgrade if no drop-in can express a deletion', () => {
    edit(COORDINATOR, /^After=.*/m, '');
    restart(COORDINATOR);
    return machine.expectRejected('no drop-in can delete After=network-online.target');
  });

  it('stops the upgrade if its edits would override a drop-in', () => {
    machine.write(`${DROP_INS}/00-database.conf`, '[Service]\nEnvironment=DATABASE_URL=postgres:///used\n');
    add('Environment=DATABASE_URL=postgres:///ignored');
    return machine.expectRejected(`would override ${DROP_INS}/00-database.conf`);
  });

  it('retains its edits across a removal', async () => {
    machine.write('/etc/secagg/coordinator.json', '{}');
    edit(COORDINATOR, / SECAGG_DATA_DIR=\S+/, '');
    edit(COORDINATOR, /^After=.*/m, '');
    const [before, text] = [restart(COORDINATOR), machine.read(`${UNITS}/${COORDINATOR}`)];
    await machine.remove('coordinator');
    expect(machine.read(`${UNITS}/${COORDINATOR}.removed`)).toBe(text);
    await machine.install('coordinator', [], { start: false });
    expect(restart(COORDINATOR)).toEqual(withOwnNames(COORDINATOR, before));
  });

  it("causes a warning if its command still shows the URL's password", async () => {
    edit(NODE, '--start', '--start --several-senders');
    expect((await machine.install()).warnings).toContainEqual(expect.stringContaining('with env:COORDINATOR_URL'));
  });
});

onLinux('a monitor port that is in use', () => {
  beforeEach(() => {
    createMachine('0.16.0');
    machine.outcomes.set('journalctl', { stdout: 'monitorPort (SECAGG_MONITOR_PORT): cannot listen on ::, port 9400' });
    machine.outcomes.set('systemctl show --property=MainPID', { stdout: '0' });
    machine.running.add(NODE);
  });

  it('is moved by the lines that the error names', async () => {
    const message = await machine.install().catch(String);
    const [, unit, ...lines] = /systemctl edit (\S+), add the lines (\S+) and (\S+),/.exec(message as string) ?? [];
    machine.write(`${UNITS}/${unit}.d/override.conf`, lines.join('\n'));
    expect(restart(NODE)).toMatchObject({ variables: { SECAGG_MONITOR_PORT: '9501' } });
  });

  it('is reported with the environment file that sets it', async () => {
    machine.write('/etc/secagg/join.env', 'SECAGG_MONITOR_PORT=9400\n');
    await expect(machine.install()).rejects.toThrow('/etc/secagg/join.env sets SECAGG_MONITOR_PORT');
  });
});
