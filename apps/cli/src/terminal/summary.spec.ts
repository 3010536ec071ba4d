import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatWithVariable } from '@secagg/host/shell-quote';
import { type Command } from 'commander';
import { findTarget } from '../../test/support/find-target';
import { json, loadSilentProgram, onTerminal, secagg } from '../../test/support/secagg';
import { command, PrintingCommand } from '../commands/command';
import { getFullName } from '../target/command-line';
import { programs } from '../base/executables';
import { formatFields } from '../base/text-layout';
import { formatSummary } from './summary';
import { type TerminalForms } from './form';
import { DIAGNOSIS_FORMS } from './forms/diagnosis';
import { FEATURE_FORMS } from '../commands/features/forms';
import { FLEET_FORMS } from './forms/fleet';
import { NODE_FORMS } from './forms/node';
import { OPERATION_FORMS } from './forms/operations';
import { PRIVACY_FORMS } from './forms/privacy';
import { ROUND_FORMS } from './forms/rounds';
import { SERVICE_FORMS } from './forms/service';
import { CommandResult } from '../base/output';
import { type ProvedEvidence } from '../verification/evidence';

const directory = mkdtempSync(join(tmpdir(), 'secagg-summary-'));
afterAll(() => rmSync(directory, { recursive: true }));

const FORMS: TerminalForms = {
  ...DIAGNOSIS_FORMS,
  ...FEATURE_FORMS,
  ...FLEET_FORMS,
  ...NODE_FORMS,
  ...OPERATION_FORMS,
  ...PRIVACY_FORMS,
  ...ROUND_FORMS,
  ...SERVICE_FORMS,
};

const listCommands = (parent: Command): Command[] =>
  parent.commands.length === 0 ? [parent] : parent.commands.flatMap(listCommands);

it('gives every command the terminal form of its name', async () => {
  const forms = listCommands(await loadSilentProgram())
    .filter((child) => !(getFullName(child) in programs))
    .map((child) => [getFullName(child), child instanceof PrintingCommand && child.form]);
  expect(Object.fromEntries(forms)).toEqual(FORMS);
});

// The type check makes these assertions, because it fails if an expected error is missing.
it('does not compile an action whose result differs from its form', () => {
  const link = command('link', '', OPERATION_FORMS['login link']).option('--flag');
  // @ts-expect-error: the field has another name
  link.action(() => ({ url: '' }));
  // @ts-expect-error: a wrapped result is checked too
  link.action(() => Promise.resolve(new CommandResult({ link: 1 })));
  // @ts-expect-error: a result that is printed early is checked too
  link.action((_, output) => output.print({}));
  // @ts-expect-error: an optional field has another type
  command('renew', '', FLEET_FORMS['fleet renew']).action(() => new CommandResult({ published: true }));
});

it.each([
  ['settings', /^SECAGG_FLEET_DIR/m],
  ['privacy rho-to-epsilon --rho 0.5 --delta 1e-6', /^rho +0.5$/m],
  ['privacy plan --epsilon 1', /^standard errors +requests +\d/m],
  ['fleet init acme --cluster eu --models m --salt 0123456789abcdef --dry-run', /^This is a dry run/],
])('summarises %s only on a terminal without --json', async (line, summary) => {
  const args = line.split(' ');
  expect((await onTerminal(...args)).out).toMatch(summary);
  expect(JSON.parse((await onTerminal(...args, '--json')).out)).toEqual(await json(...args));
});

it('prints every warning of the JSON', async () => {
  const args = 'privacy plan --epsilon 1 --budget-epsilon 2 --rounds 100'.split(' ');
  const { warnings } = await json(...args);
  expect(warnings).toHaveLength(1);
  expect((await onTerminal(...args)).out.match(/(?<=^Warning: ).*/gm)).toEqual(warnings);
});

it.each(['completion bash', 'epoch show ftp://x'])('adds nothing to %s', async (line) =>
  expect(await onTerminal(...line.split(' '))).toEqual(await secagg(...line.split(' '))),
);

it('prints only the error of a failed calculation', async () => {
  const args = 'privacy rho-to-epsilon --rho 1 --delta 2'.split(' ');
  expect(await onTerminal(...args)).toEqual({ ...(await secagg(...args)), out: '' });
});

it('quotes the fleet directory in the next step', async () => {
  const path = join(directory, 'my fleet');
  const { out } = await onTerminal('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--dir', path);
  expect(out).toContain(`\n  ${formatWithVariable('SECAGG_FLEET_DIR', path, '')}`);
});

it('retains the advice that a new fleet is too small', async () => {
  const init = 'fleet init acme --owners several --models m,n,o,p,q,r,s,t --nodes a,b,c,d,e,f --dir'.split(' ');
  expect((await onTerminal(...init, join(directory, 'small'))).out).toContain('This fleet is too small');
});

it('lays out a list of objects as a table', () => {
  expect(formatFields({ rows: [{ id: 'a_b' }, { id: 'c', is_new: true }], key: null }, 80)).toEqual([
    'key  none',
    '',
    'rows:',
    '  id   is new',
    '  a_b  -',
    '  c    yes',
  ]);
});

it('names the options that a sealed key needs', async () => {
  const [key, store] = ['identity.key', 'store.key'].map((name) => join(directory, name));
  await json('identity', 'create', store);
  await json('identity', 'create', key, '--store-key', store, '--id', 'a');
  expect((await onTerminal('identity', 'show', key)).err).toContain('is sealed; pass --store-key and --id');
});

it.each([
  [[], /copy\s+only\s[^]+\sto\s+a\s+server[^]*fleet\s+maintain[^]*coordinator\.json.* coordinator$/],
  [['--dev'], /secagg fleet up acme$/],
])('suggests how to start a fleet that was created with %j', async (flags, step) => {
  const init = 'fleet init acme --owners one --models m --nodes a,b,c --dir'.split(' ');
  expect((await onTerminal(...init, join(directory, `fleet${flags.length}`), ...flags)).out).toMatch(step);
});

it.each([
  ['https://secagg.example', ['LIMITS_TRUSTED_PROXIES', 'MONITOR_PORT', 'CONFIG']],
  ['http://secagg.example:8400', ['MONITOR_PORT', 'CONFIG']],
  ['http://127.0.0.1:8400', ['CONFIG']],
])('suggests the settings of a coordinator at %s', async (url, variables) => {
  const init = `fleet init acme --owners one --models m --nodes a,b,c --coordinator ${url} --allow-http --dir`.split(
    ' ',
  );
  const { out } = await onTerminal(...init, join(directory, `server${variables.length}`));
  expect(out.match(/(?<=SECAGG_)\w+/g)).toEqual(variables);
});

it('uses the singular for one colluder', async () => {
  const { colluders } = await json(...'fleet up acme --local --models m --dry-run'.split(' '));
  expect(colluders).toContain('(1 corrupt committee member and 1 other router)');
});

it('does not wrap a command that the user must copy', () => {
  const command = 'KEY=secret secagg watch large,small --gateway URL --judge MODEL';
  expect(formatFields({ run: command }, 40)).toEqual([`run  ${command}`]);
});

it.each(['status', 'doctor', 'audit', 'decision', 'total', 'evidence check', 'priors verify'])(
  'ends %s with a next step',
  (name) =>
    expect(
      formatSummary(
        FORMS[name],
        new CommandResult({} as never, 'report'),
        { args: [], target: findTarget(), options: {} },
        80,
      ),
    ).toMatch(/^report\n\nNext, /),
);

it('suggests no revocation for a compromised authority key', () => {
  const result = new CommandResult({ kind: 'two-hand-overs' } as ProvedEvidence, 'report');
  expect(
    formatSummary(ROUND_FORMS['evidence check'], result, { args: [], target: findTarget(), options: {} }, 120),
  ).toContain('stop trusting');
});

describe('privacy plan', () => {
  const options = ['privacy', 'plan', '--epsilon', '1', '--input', 'signals'];

  it('states the units of its standard errors', async () => {
    const errors = (await json(...options)).standard_errors as Record<string, number>;
    expect(Number(/USD.1M tokens +(.*)/.exec((await onTerminal(...options)).out)?.[1])).toBeCloseTo(
      1e6 * errors.cost_efficiency,
      2,
    );
  });
});
