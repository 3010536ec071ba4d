/** Runs one nginx worker with deploy/nginx/secagg.conf, the guide's limits and a self-signed certificate. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '@secagg/test-support/wait';
import { readGuideBlocks } from './guide';

const SAMPLE = join(__dirname, '../../../../deploy/nginx/secagg.conf');

/** Debian installs nginx outside an ordinary user's PATH. */
export const NGINX = existsSync('/usr/sbin/nginx') ? '/usr/sbin/nginx' : 'nginx';

export const canRunNginx = (): boolean =>
  spawnSync(NGINX, ['-v']).status === 0 && spawnSync('openssl', ['version']).status === 0;

export const getCertificatePath = (directory: string): string => join(directory, 'cert.pem');

/** Returns nginx's warnings and errors. */
export const readErrorLog = (directory: string): string => readFileSync(join(directory, 'error.log'), 'utf8');

export interface LoggedRequest {
  readonly uri: string;
  readonly status: number;
  /** These sizes include the HTTP headers, but not TLS. */
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** The `Secagg-Signature` header, or an empty string. */
  readonly signature: string;
}

const LOG_FORMAT =
  '{"uri":"$request_uri","status":"$status","sentBytes":$bytes_sent,"receivedBytes":$request_length,' +
  '"signature":"$http_secagg_signature"}';

/** Returns the requests that have finished, in that order. */
export function readAccessLog(directory: string): LoggedRequest[] {
  const lines = readFileSync(join(directory, 'access.log'), 'utf8').split('\n').slice(0, -1);
  return lines
    .map((line) => JSON.parse(line) as LoggedRequest)
    .map((entry) => ({ ...entry, status: Number(entry.status) }));
}

/** Returns the value that the guide gives a directive of nginx.conf, or else the default of Debian with systemd. */
function findLimit(directive: string, otherwise: number): number {
  const [commands] = readGuideBlocks('run-a-fleet', 'Put nginx in front', 'sh');
  return Number(new RegExp(`${directive} (\\d+);`).exec(commands)?.[1] ?? otherwise);
}

/** Follows the sample's comment, as the installer does. */
function enableHttp2(sample: string): string {
  const version = /\d+\.\d+\.\d+/.exec(String(spawnSync(NGINX, ['-v']).stderr))?.[0] ?? '';
  const hasDirective = version.localeCompare('1.25.1', 'en', { numeric: true }) >= 0;
  return hasDirective ? sample.replace('# http2 on;', 'http2 on;') : sample.replaceAll(' ssl;', ' ssl http2;');
}

/** Writes a configuration that includes the sample, plus a certificate, and returns the arguments for nginx. */
export function configureNginx(directory: string, changes: Readonly<Record<string, string>> = {}): string[] {
  const certificate = getCertificatePath(directory);
  const key = join(directory, 'key.pem');
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 90 -nodes'.split(' ');
  const subject = ['-subj', '/CN=secagg.example', '-addext', 'subjectAltName=IP:127.0.0.1'];
  execFileSync('openssl', [...request, ...subject, '-keyout', key, '-out', certificate], { stdio: 'pipe' });
  const files = { '/etc/nginx/tls/secagg.example.pem': certificate, '/etc/nginx/tls/secagg.example.key': key };
  let sample = readFileSync(SAMPLE, 'utf8');
  for (const [from, to] of Object.entries({ ...files, ...changes })) {
    if (!sample.includes(from)) throw new Error(`the sample no longer contains ${from}`);
    sample = sample.replace(from, () => to);
  }
  sample = enableHttp2(sample);
  const file = join(directory, 'nginx.conf');
  const main = [
    `pid ${directory}/nginx.pid;`,
    'error_log stderr;',
    `error_log ${directory}/error.log warn;`,
    'worker_processes 1;',
    `worker_rlimit_nofile ${findLimit('worker_rlimit_nofile', 1024)};`,
    `events { worker_connections ${findLimit('worker_connections', 768)}; }`,
    'http {',
    `log_format json escape=json '${LOG_FORMAT}';`,
    `access_log ${directory}/access.log json;`,
    sample,
    '}',
  ];
  writeFileSync(file, `${main.join('\n')}\n`);
  return ['-p', directory, '-c', file];
}

/**
 * Forwards a loopback port to `upstream` (host:port), and returns a function that stops nginx.
 * @param changes Further replacements in the sample.
 */
export async function startNginx(
  directory: string,
  port: number,
  upstream: string,
  changes: Readonly<Record<string, string>> = {},
): Promise<() => Promise<void>> {
  const args = configureNginx(directory, {
    ...changes,
    '127.0.0.1:8400': upstream,
    'listen 443': `listen 127.0.0.1:${port}`,
    'listen [::]:443 ssl;': '',
  });
  const child = spawn(NGINX, [...args, '-g', 'daemon off;'], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.kill();
    await exited;
  };
  // nginx writes this file after it has opened its sockets.
  if (await pollUntil(() => existsSync(join(directory, 'nginx.pid')), 60_000)) return stop;
  await stop();
  throw new Error(`nginx did not start (exit status: ${child.exitCode})`);
}
