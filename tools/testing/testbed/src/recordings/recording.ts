/** Reads and writes a source's `spans.jsonl`, which has one line for the versions and then one for each call. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ExportRequest, mapSpans } from '@secagg/mock-services/otlp';

export type Versions = Readonly<Record<string, string>>;

export interface CallRecord {
  readonly model: string;
  /** The type of the error that the application received. */
  readonly raised?: string;
  /** The requests of the application's exporter, in order. */
  readonly exports: readonly ExportRequest[];
}

export interface Recording {
  readonly versions: Versions;
  /** Omits the calls that the library cannot make. */
  readonly calls: readonly CallRecord[];
}

const FILE = 'spans.jsonl';

export function readRecording(directory: string): Recording {
  const [header, ...lines] = readFileSync(join(directory, FILE), 'utf8').trim().split('\n');
  const { versions } = JSON.parse(header) as Recording;
  return { versions, calls: lines.map((line) => JSON.parse(line) as CallRecord) };
}

export function writeRecording(directory: string, { versions, calls }: Recording): void {
  const lines = [{ versions }, ...calls].map((line) => `${JSON.stringify(line)}\n`);
  writeFileSync(join(directory, FILE), lines.join(''));
}

/** Shifts the times of a recording, so that its last span has just ended. */
export function listExports({ calls }: Pick<Recording, 'calls'>): ExportRequest[] {
  const requests = calls.flatMap(({ exports }) => exports);
  const groups = requests.flatMap(({ resourceSpans }) => resourceSpans.flatMap(({ scopeSpans }) => scopeSpans));
  const ends = groups.flatMap(({ spans }) => spans.map((span) => Number(span.endTimeUnixNano)));
  const offset = BigInt(Date.now() * 1e6 - Math.max(...ends));
  const shift = (time: string): string => String(BigInt(time) + offset);
  return requests.map((request) =>
    mapSpans(request, (span) => ({
      ...span,
      startTimeUnixNano: shift(span.startTimeUnixNano),
      endTimeUnixNano: shift(span.endTimeUnixNano),
      events: span.events?.map((event) => ({
        ...event,
        timeUnixNano: event.timeUnixNano && shift(event.timeUnixNano),
      })),
    })),
  );
}

/** The file that pins the versions of a source in each language, and the pattern of a name and its version. */
const MANIFESTS = {
  java: ['pom.xml', /<artifactId>(spring-.+)<\/artifactId>\s*<version>(.+)<\/version>/g],
  // Nx would treat a directory with a `package.json` as a project.
  javascript: ['packages.txt', /^(\S+)@(\S+)/gm],
  python: ['requirements.txt', /^([\w-]+)(?:\[.+\])?==(\S+)/gm],
} as const;

export const detectLanguage = (directory: string): keyof typeof MANIFESTS =>
  (['java', 'javascript'] as const).find((name) => existsSync(join(directory, MANIFESTS[name][0]))) ?? 'python';

/** Returns the exact versions that a source's manifest specifies. */
export function readPinnedVersions(directory: string): Versions {
  const [file, pattern] = MANIFESTS[detectLanguage(directory)];
  const pins = readFileSync(join(directory, file), 'utf8').matchAll(pattern);
  return Object.fromEntries([...pins].map(([, name, version]) => [name, version]));
}
