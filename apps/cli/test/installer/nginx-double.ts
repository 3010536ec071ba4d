/** The nginx of a test machine, which serves its files as they were at its last start or reload. */
import { type X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseCertificates } from '@secagg/host/tls/certificate-path';

export const SITE = '/etc/nginx/conf.d/secagg.conf';
export const NGINX_MAIN = '/etc/nginx/nginx.conf';

export class NginxDouble {
  version = '1.22.1';
  /** Debian starts nginx when it installs the package. */
  isRunning = true;
  isEnabled = false;
  /** The coordinator's site and its certificate, as clients see them. */
  served: { readonly site?: string; readonly certificate?: string } = {};

  constructor(private readonly root: string) {}

  /** Returns the output of `nginx -T`. */
  dump(): string {
    const sites = ['/etc/nginx/conf.d', '/etc/nginx/sites-enabled']
      .filter((directory) => existsSync(join(this.root, directory)))
      .flatMap((directory) => readdirSync(join(this.root, directory)).map((name) => `${directory}/${name}`));
    return [NGINX_MAIN, ...sites].map((path) => `# configuration file ${path}:\n${this.read(path)}\n`).join('');
  }

  control(verb: string): void {
    if (verb === 'enable') this.isEnabled = true;
    const starts = ['start', 'restart', 'reload-or-restart'].includes(verb);
    if (this.isRunning ? /reload|restart/.test(verb) : starts) {
      const site = this.read(SITE);
      const path = /ssl_certificate (\S+);/.exec(site ?? '')?.[1];
      this.served = { site, certificate: path && this.read(path) };
      this.isRunning = true;
    }
  }

  getChain(): X509Certificate[] {
    const { certificate } = this.served;
    if (!this.isRunning || !certificate) throw new Error('connect ECONNREFUSED 127.0.0.1:443');
    return parseCertificates(certificate);
  }

  private read(path: string): string | undefined {
    return existsSync(join(this.root, path)) ? readFileSync(join(this.root, path), 'utf8') : undefined;
  }
}
