/**
 * The systemd of a test machine. Like the real one, it uses the unit files as they were at the last reload, and a
 * process retains the definition with which it started. It shares no parser with the installer.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const UNITS = '/etc/systemd/system';
const LISTS = /^(Environment|EnvironmentFile|UnsetEnvironment|Exec\w+)$/;

/** The values of each directive, after drop-ins and resets. */
export type Definition = Readonly<Record<string, readonly string[] | undefined>>;

export interface UnitProcess {
  readonly user: string;
  readonly definition: Definition;
  readonly variables: Readonly<Record<string, string>>;
  /** Counts the unit's starts. */
  readonly run: number;
  /** The reason why the process has exited. */
  readonly failure?: string;
}

const splitWords = (text: string): string[] =>
  (text.match(/(?:"[^"]*"|\S)+/g) ?? []).map((word) => word.replaceAll('"', ''));

const toVariables = (words: readonly string[]): Record<string, string> =>
  Object.fromEntries(words.map((word) => [word.split('=')[0], word.slice(word.indexOf('=') + 1)]));

export class SystemdDouble {
  readonly running = new Set<string>();
  readonly enabled = new Set<string>();
  /** The latest process of each unit that `systemctl` has started. */
  readonly processes = new Map<string, UnitProcess>();
  private readonly loaded = new Map<string, Definition>();

  /** @param findFailure returns the reason why a process cannot run */
  constructor(
    private readonly root: string,
    private readonly findFailure: (process: UnitProcess) => string | undefined,
  ) {}

  /** Lists the units whose files have changed since systemd read them. */
  listStale(): string[] {
    return [...this.loaded]
      .filter(([unit, definition]) => JSON.stringify(definition) !== JSON.stringify(this.readDefinition(unit)))
      .map(([unit]) => unit);
  }

  show(property: string, unit: string): string {
    const definition = this.load(unit);
    const { failure, run = 0 } = this.processes.get(unit) ?? {};
    const files = (definition.EnvironmentFile ?? []).map(
      (file) => `${file.replace(/^-/, '')} (ignore_errors=${file.startsWith('-') ? 'yes' : 'no'})`,
    );
    const properties: Record<string, string> = {
      ActiveState: this.running.has(unit) ? 'active' : failure ? 'failed' : 'inactive',
      UnitFileState: this.enabled.has(unit) ? 'enabled' : 'disabled',
      LoadState: Object.keys(definition).length > 0 ? 'loaded' : 'not-found',
      MainPID: this.running.has(unit) ? String(42 + run) : '0',
      InvocationID: unit,
      EnvironmentFiles: files.join('\n'),
      LimitNOFILESoft: '1024',
    };
    return properties[property] ?? definition[property]?.join(' ') ?? '';
  }

  /** Returns an error message if the command fails. */
  control(verb: string, units: readonly string[], isNow: boolean): string | undefined {
    if (['daemon-reload', 'enable', 'disable'].includes(verb))
      for (const unit of this.loaded.keys()) this.loaded.set(unit, this.readDefinition(unit));
    for (const unit of units) {
      const starts =
        verb === 'restart' || (!this.running.has(unit) && (verb === 'start' || (verb === 'enable' && isNow)));
      if ((starts || verb === 'enable') && Object.keys(this.load(unit)).length === 0) return `Unit ${unit} not found.`;
      if (verb === 'enable') this.enabled.add(unit);
      if (verb === 'disable') this.enabled.delete(unit);
      if (verb === 'stop' || (verb === 'disable' && isNow)) this.running.delete(unit);
      if (starts) this.start(unit);
    }
    return undefined;
  }

  private start(unit: string): void {
    const definition = this.load(unit);
    const assignments = (definition.EnvironmentFile ?? [])
      .flatMap((file) => this.readLines(file.replace(/^-/, '')))
      .filter((line) => /^\w+=/.test(line));
    const variables = toVariables([...(definition.Environment ?? []), ...assignments].flatMap(splitWords));
    for (const name of (definition.UnsetEnvironment ?? []).flatMap(splitWords)) delete variables[name];
    const run = (this.processes.get(unit)?.run ?? 0) + 1;
    const process = { user: definition.User?.[0] ?? 'root', definition, variables, run };
    const failure = this.findFailure(process);
    this.processes.set(unit, { ...process, failure });
    if (failure === undefined) this.running.add(unit);
    else this.running.delete(unit);
  }

  private load(unit: string): Definition {
    const cached = this.loaded.get(unit);
    // systemd forgets a unit that is neither running nor enabled.
    const isRetained = cached && (this.running.has(unit) || this.enabled.has(unit));
    const definition = isRetained ? cached : this.readDefinition(unit);
    this.loaded.set(unit, definition);
    return definition;
  }

  private readDefinition(unit: string): Definition {
    if (!existsSync(join(this.root, UNITS, unit))) return {};
    const dropIns = [`${UNITS}/secagg-.${unit.split('.').at(-1)}.d`, `${UNITS}/${unit}.d`]
      .filter((directory) => existsSync(join(this.root, directory)))
      .flatMap((directory) => readdirSync(join(this.root, directory)).map((name) => [name, `${directory}/${name}`]))
      .filter(([name]) => name.endsWith('.conf'))
      .sort(([first], [second]) => (first < second ? -1 : 1));
    const definition: Record<string, string[]> = {};
    for (const line of [`${UNITS}/${unit}`, ...dropIns.map(([, path]) => path)].flatMap((path) =>
      this.readLines(path),
    )) {
      const [, name, value] = /^(\w+)\s*=\s*(.*)$/.exec(line) ?? [];
      if (name) definition[name] = value === '' ? [] : [...((LISTS.test(name) && definition[name]) || []), value];
    }
    return definition;
  }

  private readLines(path: string): string[] {
    const text = existsSync(join(this.root, path)) ? readFileSync(join(this.root, path), 'utf8') : '';
    return text.split('\n').map((line) => line.trim());
  }
}
