/**
 * Configuration is read from the JSON file named by SECAGG_CONFIG and from environment variables, which take
 * precedence. Relative paths are resolved against the file's directory if they come from the file, and against the
 * working directory otherwise. An empty variable is treated as unset.
 */
import { existsSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import { withoutNulls } from '@secagg/schema/internal/input';
import type * as z from 'zod';
import { exitCodes, HostFault, describeFileError } from '../faults';
import { readLimitedFile } from '../limited-read';
import { listRetiredVariables, removeRetiredFields, type RetiredUse } from './retired';
import { type JsonSchema, toJsonSchema, type Setting, listSettings } from './setting';
import { parseJsonFile } from './text-file';
import { formatSuggestion, nearest, InvalidValueError, parseSettingValue } from './text-value';

export type Environment = Readonly<Record<string, string | undefined>>;

/** An environment variable that is not part of the schema. */
export interface OtherVariable {
  readonly variable: string;
  readonly description: string;
}

/** Variables that are read before the configuration is loaded, or are deliberately kept out of it. */
export const commonVariables: readonly OtherVariable[] = [
  { variable: 'SECAGG_CONFIG', description: 'JSON file with these settings' },
  {
    variable: 'SECAGG_STORE_KEY',
    description:
      'the store key as 64 hexadecimal digits, instead of storeKeyFile. Prefer the file, because ' +
      'environment variables are visible in /proc',
  },
  {
    variable: 'SECAGG_GATEWAY_KEY',
    description: 'read only by the commands `compare`, `start`, `join` and `watch`; services ignore it',
  },
  { variable: 'SECAGG_UNSAFE_CRASH_AT', description: 'crash tests only: the process kills itself at this point' },
  {
    variable: 'SECAGG_UNSAFE_CRASH_TRACE',
    description: 'crash tests only: file that records the crash points reached',
  },
];

/** Variables used by the CLI. Services ignore them, because they may share an environment with the CLI. */
const COMMAND_VARIABLES = ['SECAGG_FLEET_DIR'];

const NO_FILE_ADVICE =
  'no configuration file is set; set SECAGG_CONFIG to the path of a JSON file with these settings, such as the ' +
  'coordinator.json that secagg fleet init writes, or the router-node.json that secagg join writes';

/** An invalid configuration. The message has one human-readable line per problem. */
export class ConfigError extends HostFault {
  constructor(message: string) {
    super(exitCodes.config, message);
  }
}

export interface ReadOptions {
  readonly others?: readonly OtherVariable[];
  /**
   * Set this for a tool that shares a service's environment. Unknown variables are then rejected only if they resemble
   * one of the tool's own.
   */
  readonly shared?: boolean;
  /** Whether to read the configuration file. Defaults to true unless `shared` is set. */
  readonly file?: boolean;
  /** The configuration file to read instead of SECAGG_CONFIG. */
  readonly configFile?: string;
  /** Settings that override both the file and the variables. */
  readonly values?: object;
}

export interface ReadSettings<T> {
  readonly config: T;
  /** Non-fatal warnings to log for the operator. */
  readonly notices: readonly string[];
}

/**
 * Reads and validates the configuration.
 * @throws ConfigError listing every missing, unknown or invalid field with its variable, but never its value
 */
export function readSettings<Schema extends z.ZodType>(
  schema: Schema,
  environment: Environment,
  { others = commonVariables, shared = false, file = !shared, configFile, values }: ReadOptions = {},
): ReadSettings<z.output<Schema>> {
  const settings = listSettings(schema);
  const reader = new SettingsReader(settings, environment);
  if (file) reader.loadFile(configFile);
  reader.loadVariables();
  if (values) reader.loadValues(values);
  reader.removeRetired(shared);
  reader.rejectUnknown(
    others.map(({ variable }) => variable),
    shared,
  );
  const result = schema.safeParse(reader.values);
  if (result.success && reader.problems.size === 0) return { config: result.data, notices: reader.notices };
  if (!result.success) for (const issue of result.error.issues) reader.reject(issue, toJsonSchema(schema));
  const lacksFile = file && !values && !(configFile ?? environment.SECAGG_CONFIG) && reader.hasMissingField;
  throw new ConfigError([...reader.problems.values(), ...(lacksFile ? [NO_FILE_ADVICE] : [])].join('\n'));
}

/**
 * Returns the settings that a service would read from a file with these contents, which need not be saved yet. Invalid
 * values are ignored, because the service reports them when it starts.
 * @param directory the file's directory
 */
export function previewSettings<Schema extends z.ZodObject<Record<string, z.ZodType>>>(
  schema: Schema,
  environment: Environment,
  contents: object,
  directory: string,
): Partial<z.output<Schema>> {
  const reader = new SettingsReader(listSettings(schema), environment);
  reader.loadContents(contents, directory);
  reader.loadVariables();
  const fields = Object.entries(schema.shape).map(([name, field]) => [name, field.safeParse(reader.values[name]).data]);
  return Object.fromEntries(fields) as Partial<z.output<Schema>>;
}

class SettingsReader {
  values: Record<string, unknown> = {};
  /** Keyed by field, so that the schema does not report an unparsable value a second time. */
  readonly problems = new Map<string, string>();
  readonly notices: string[] = [];
  hasMissingField = false;

  constructor(
    private readonly settings: readonly Setting[],
    private readonly environment: Environment,
  ) {}

  loadFile(configFile: string | undefined): void {
    const file = configFile ?? this.environment.SECAGG_CONFIG;
    if (!file) return;
    const contents = readJsonObject(configFile === undefined ? 'SECAGG_CONFIG' : 'configFile', file);
    this.loadContents(contents, dirname(resolve(file)));
  }

  loadContents(contents: object, directory: string): void {
    Object.assign(this.values, contents);
    for (const { variable, replaces } of this.settings)
      if (replaces && variable && this.environment[variable]) delete this.values[replaces];
    for (const setting of this.settings) {
      const value = valueAt(this.values, setting.path);
      if (typeof value !== 'string' || setting.type === 'json') continue;
      this.setFromText(setting, value, (path) => this.resolvePath(path, setting, directory));
    }
  }

  loadValues(values: object): void {
    const given = withoutNulls(values, CONFIG_DEPTH) as object;
    for (const { path, replaces } of this.settings)
      if (replaces && valueAt(given, path) !== undefined) delete this.values[replaces];
    Object.assign(this.values, merge(this.values, given));
    for (const setting of this.settings) {
      const value = valueAt(given, setting.path);
      if (typeof value !== 'string' || setting.type === 'json') continue;
      this.setFromText(setting, value, (path) => path && resolve(path));
    }
  }

  loadVariables(): void {
    const foreign = serviceVariables(this.environment);
    for (const setting of this.settings) {
      const { variable } = setting;
      if (variable === undefined) continue;
      const text = this.environment[variable];
      if (text === undefined || text === '') continue;
      if (foreign.has(variable)) {
        this.notices.push(
          `ignoring ${variable}, which holds the address of a Kubernetes service with the same name (set ` +
            'enableServiceLinks: false to remove such variables)',
        );
        continue;
      }
      this.setFromText(setting, text, resolve);
    }
  }

  /** @param shared whether the variables belong to a service, which reports them itself */
  removeRetired(shared: boolean): void {
    const { values, uses } = removeRetiredFields(this.values);
    this.values = values;
    const variables: RetiredUse[] = shared ? [] : listRetiredVariables().filter(({ name }) => this.environment[name]);
    for (const { name, effect, message } of [...uses, ...variables])
      if (effect === 'ignored') this.notices.push(message);
      else this.problems.set(name, message);
  }

  rejectUnknown(others: readonly string[], shared: boolean): void {
    const known = new Set([
      ...others,
      ...COMMAND_VARIABLES,
      ...this.settings.flatMap(({ variable }) => variable ?? []),
    ]);
    const foreign = serviceVariables(this.environment);
    const retired = new Set(listRetiredVariables().map(({ name }) => name));
    for (const name of Object.keys(this.environment)) {
      if (!name.toUpperCase().startsWith('SECAGG_') || known.has(name) || retired.has(name) || foreign.has(name))
        continue;
      if (shared && nearest(name, known) === undefined) continue;
      this.problems.set(name, `${name}: unknown variable${formatSuggestion(name, known)}`);
    }
  }

  reject({ path, message, code, ...issue }: z.core.$ZodIssue, schema: JsonSchema): void {
    const names = path.map(String);
    if (code === 'unrecognized_keys') {
      const known = Object.keys(schemaAt(schema, names)?.properties ?? {});
      for (const key of (issue as { keys: readonly string[] }).keys)
        this.problems.set(
          [...names, key].join('.'),
          `${names.join('.') || 'configuration'}: unknown field "${key}"${formatSuggestion(key, known)}`,
        );
      return;
    }
    const isMissing = message.endsWith('received undefined');
    this.hasMissingField ||= isMissing && !this.problems.has(names.join('.'));
    this.problem(names, isMissing ? 'is missing' : message);
  }

  private setFromText(setting: Setting, text: string, toAbsolute: (path: string) => string): void {
    try {
      this.set(setting, parseSettingValue(setting, text));
    } catch (error) {
      if (!(error instanceof InvalidValueError)) throw error;
      this.problem(setting.path, error.message);
    }
    const value = valueAt(this.values, setting.path);
    if (setting.kind === 'path' && typeof value === 'string') this.set(setting, toAbsolute(value));
  }

  /**
   * Resolves a path against the configuration file's directory. Older releases used the working directory, so a path
   * that exists only there is rejected to avoid starting with an empty data directory.
   */
  private resolvePath(value: string, { path, variable }: Setting, directory: string): string {
    const found = resolve(directory, value);
    const isOverridden = variable !== undefined && Boolean(this.environment[variable]);
    if (!isOverridden && !isAbsolute(value) && !existsSync(found) && existsSync(resolve(value)))
      this.problem(
        path,
        `${value} exists in the working directory, but relative paths are resolved against the configuration ` +
          "file's directory; use an absolute path",
      );
    return found;
  }

  private set({ path }: Setting, value: unknown): void {
    let at = this.values;
    for (const name of path.slice(0, -1)) {
      const inner = at[name];
      // Leave a non-object value for the schema to reject.
      if (inner !== undefined && (typeof inner !== 'object' || inner === null)) return;
      at = at[name] = { ...inner };
    }
    at[path[path.length - 1]] = value;
  }

  private problem(path: readonly string[], text: string): void {
    const name = path.join('.');
    if (!this.problems.has(name)) this.problems.set(name, `${this.formatName(path)}: ${text}`);
  }

  private formatName(path: readonly string[]): string {
    if (path.length === 0) return 'configuration';
    const name = path.join('.');
    // A list entry has no variable of its own, so use the list's variable.
    const variable = this.settings.find((setting) => setting.path.every((part, at) => path[at] === part))?.variable;
    return variable === undefined ? name : `${name} (${variable})`;
  }
}

const isGroup = (value: unknown): value is Record<string, unknown> =>
  Object.prototype.toString.call(value) === '[object Object]';

/** Merges groups of settings recursively. A list replaces the previous list, and undefined leaves a value unchanged. */
function merge(base: unknown, overrides: unknown): unknown {
  if (!isGroup(base) || !isGroup(overrides)) return overrides ?? base;
  const entries = Object.entries(overrides).map(([name, value]) => [name, merge(base[name], value)] as const);
  return { ...base, ...Object.fromEntries(entries.filter(([, value]) => value !== undefined)) };
}

function valueAt(values: object, path: readonly string[]): unknown {
  return path.reduce<unknown>(
    (at, name) => (typeof at === 'object' && at !== null ? (at as Record<string, unknown>)[name] : undefined),
    values,
  );
}

const schemaAt = (schema: JsonSchema, path: readonly string[]): JsonSchema | undefined =>
  path.reduce<JsonSchema | undefined>(
    (at, name) => (/^\d+$/.test(name) && at?.items ? at.items : at?.properties?.[name]),
    schema,
  );

/** The depth to which null fields are treated as absent. */
const CONFIG_DEPTH = 32;

function readJsonObject(source: string, file: string): Record<string, unknown> {
  const reject = (why: string): never => {
    throw new ConfigError(`${source}: cannot read the configuration file ${file}: ${why}`);
  };
  let value: unknown;
  try {
    value = withoutNulls(parseJsonFile(readLimitedFile(file)), CONFIG_DEPTH);
  } catch (error) {
    return reject(error instanceof InvalidValueError ? `it ${error.message}` : describeFileError(error));
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return reject('it must hold a JSON object');
  return value as Record<string, unknown>;
}

/** A row of the settings table in `--settings` and docs/reference/configuration.md. */
export interface SettingRow {
  /** Empty if the setting can only be set in the file. */
  readonly variable: string;
  /** Empty if the setting can only be set as a variable. */
  readonly field: string;
  /** The accepted values. */
  readonly values: string;
  readonly default: string;
  readonly description: string;
}

export const settingRows = (schema: z.ZodType, others: readonly OtherVariable[] = commonVariables): SettingRow[] => [
  ...listSettings(schema).map((setting) => ({
    variable: setting.variable ?? '',
    field: setting.path.join('.'),
    values: describeValues(setting),
    default: setting.required ? 'required' : formatDefault(setting.default),
    description: setting.description,
  })),
  ...others.map(({ variable, description }) => ({ variable, field: '', values: '', default: '', description })),
];

function describeValues({ type, kind, choices, range }: Setting): string {
  if (choices) return choices.join(', ');
  if (type === 'boolean') return 'true, false';
  if (type === 'json') return 'JSON';
  if (type === 'list') return 'names, separated by commas';
  if (type === 'text') return kind ?? 'text';
  return range === undefined ? type : `${type}, ${range}`;
}

function formatDefault(value: unknown): string {
  if (value === undefined) return '';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/**
 * Kubernetes sets variables in every container for each service in the namespace. A service named `secagg-coordinator`
 * produces SECAGG_COORDINATOR_SERVICE_HOST, SECAGG_COORDINATOR_PORT=tcp://10.0.0.1:8400,
 * SECAGG_COORDINATOR_PORT_8400_TCP_ADDR and others, and a service named `secagg` produces SECAGG_PORT. These variables
 * are not settings.
 */
const ADDRESS = /^(tcp|udp|sctp):\/\/\S+$/;

const isServiceAddress = (value: string | undefined): boolean => value !== undefined && ADDRESS.test(value);

/** Returns the names of the variables that Kubernetes set for its services. */
function serviceVariables(environment: Environment): Set<string> {
  const names = Object.keys(environment);
  const services = new Set(
    names.flatMap((name) => {
      const service = /^(.+)_SERVICE_HOST$/.exec(name)?.[1];
      if (service !== undefined && environment[`${service}_SERVICE_PORT`] !== undefined) return [service];
      return name.endsWith('_PORT') && isServiceAddress(environment[name]) ? [name.slice(0, -'_PORT'.length)] : [];
    }),
  );
  return new Set(
    names.filter((name) =>
      [...services].some(
        (service) =>
          name.startsWith(`${service}_`) &&
          (name === `${service}_PORT`
            ? isServiceAddress(environment[name])
            : /^(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$/.test(
                name.slice(service.length + 1),
              )),
      ),
    ),
  );
}
