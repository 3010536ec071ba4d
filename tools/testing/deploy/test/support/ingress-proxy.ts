/** Stands in for an Ingress controller: nginx terminates TLS, and forwards only the paths that the Ingress lists. */
import { readFileSync } from 'node:fs';
import { request, type RequestOptions } from 'node:https';
import { freePort } from '@secagg/test-support/ports';
import { getCertificatePath, startNginx } from '@secagg/testbed/nginx';
import { type Resource } from '../../src/chart';

interface IngressSpec {
  readonly rules: readonly { readonly http: { readonly paths: readonly { path: string; pathType: string }[] } }[];
}

export class IngressProxy {
  private constructor(
    readonly url: string,
    readonly certificateFile: string,
    readonly stop: () => Promise<void>,
  ) {}

  static async start(directory: string, resources: readonly Resource[], backendPort: number): Promise<IngressProxy> {
    const { rules } = resources.find(({ kind }) => kind === 'Ingress')?.spec as IngressSpec;
    const paths = rules[0].http.paths.map(({ path, pathType }) => (pathType === 'Prefix' ? `${path}(/.*)?` : path));
    const port = await freePort();
    const stop = await startNginx(directory, port, `127.0.0.1:${backendPort}`, {
      'location = /metrics { return 404; }': '',
      'location /readyz { return 404; }': '',
      'location / {': `location / { return 404; }\nlocation ~ ^(${paths.join('|')})$ {`,
    });
    return new IngressProxy(`https://127.0.0.1:${port}`, getCertificatePath(directory), stop);
  }

  /** Sends one request through the proxy, and returns the response's status. */
  fetchStatus(path: string, options: RequestOptions = {}, body?: string): Promise<number | undefined> {
    const ca = readFileSync(this.certificateFile);
    return new Promise((resolve, reject) => {
      request(this.url + path, { ...options, ca, agent: false }, (response) => resolve(response.resume().statusCode))
        .on('error', reject)
        .end(body);
    });
  }
}
