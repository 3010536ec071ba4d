/**
 * Packs and unpacks the files of a stopped fleet. An archive is one line of JSON, followed by the contents of the files,
 * compressed with Brotli.
 */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';

/** The responses of a service, by path. See `fetchResponse`. */
export type Responses = Readonly<Record<string, unknown>>;

export interface Manifest {
  /** The options with which `fleet init` created the fleet. */
  readonly options: string;
  readonly cluster: string;
  readonly nodes: readonly string[];
  /** The pair for which the nodes have reported requests. */
  readonly pair: { readonly model: string; readonly task: string };
  /** The token of an operator in the file `logins`. */
  readonly token: string;
  /** The time at which the services stopped. */
  readonly timeMs: number;
  /** The coordinator's port. */
  readonly port: number;
  /** What the coordinator and each node served before they stopped. */
  readonly responses: Readonly<Record<string, Responses>>;
}

interface Header {
  readonly manifest: Manifest;
  readonly files: readonly { readonly path: string; readonly mode: number; readonly size: number }[];
}

/** Replaces the fleet's root directory in JSON files. */
const ROOT_PLACEHOLDER = '<root>';

const rewriteJson = (path: string, content: Buffer, rewrite: (text: string) => string): Buffer =>
  path.endsWith('.json') ? Buffer.from(rewrite(content.toString())) : content;

const escapeJson = (text: string): string => JSON.stringify(text).slice(1, -1);

export function packFleet(root: string, manifest: Manifest): Buffer {
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' }).sort();
  const files = names
    .filter((name) => statSync(join(root, name)).isFile())
    .map((name) => ({
      path: name.replaceAll(sep, '/'),
      mode: statSync(join(root, name)).mode & 0o777,
      content: rewriteJson(name, readFileSync(join(root, name)), (text) =>
        text.replaceAll(escapeJson(root), ROOT_PLACEHOLDER),
      ),
    }));
  const header: Header = { manifest, files: files.map(({ content, ...file }) => ({ ...file, size: content.length })) };
  const bytes = Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), ...files.map(({ content }) => content)]);
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
  return brotliCompressSync(bytes, { params });
}

function readArchive(name: string): Header & { readonly contents: Buffer } {
  const bytes = brotliDecompressSync(readFileSync(join(__dirname, `../../stored-fleets/${name}.br`)));
  const end = bytes.indexOf('\n');
  return { ...(JSON.parse(bytes.toString('utf8', 0, end)) as Header), contents: bytes.subarray(end + 1) };
}

/** @param name the name of a file in `tools/testing/testbed/stored-fleets`, without its extension */
export const readManifest = (name: string): Manifest => readArchive(name).manifest;

/**
 * Writes the files of a stored fleet to `root`. Its JSON files then name `port` as the coordinator's port.
 * @param directory selects one directory of the archive, whose contents are written to `root`
 * @throws Error if the archive lacks that directory
 */
export function unpackFleet(name: string, root: string, port: number, directory?: string): void {
  const { manifest, files, contents } = readArchive(name);
  const prefix = directory === undefined ? '' : `${directory}/`;
  if (!files.some(({ path }) => path.startsWith(prefix))) {
    const directories = new Set(files.map(({ path }) => path.split('/')[0]));
    throw new Error(`${name} has no directory "${directory}"; use one of these:\n${[...directories].join('\n')}`);
  }
  const relocate = (text: string): string =>
    text
      .replaceAll(ROOT_PLACEHOLDER, () => escapeJson(root))
      .replace(new RegExp(`(?<=127\\.0\\.0\\.1:|"port": ?)${manifest.port}\\b`, 'g'), String(port));
  let offset = 0;
  for (const { path, mode, size } of files) {
    const content = contents.subarray(offset, offset + size);
    offset += size;
    if (!path.startsWith(prefix)) continue;
    const target = join(root, path.slice(prefix.length));
    mkdirSync(dirname(target), { recursive: true, mode: 0o700 });
    writeFileSync(target, rewriteJson(path, content, relocate), { mode });
  }
}
