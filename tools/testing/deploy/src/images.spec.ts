/** Checks that the Dockerfile passes the linter and that each service image is unprivileged and has a health check. */
import { validate } from 'dockerfile-utils';
import { readDeployText } from './files';
import { readImage } from './compose';

it('passes the Dockerfile linter', () => {
  expect(validate(readDeployText('docker/Dockerfile')).map(({ message }) => message)).toEqual([]);
});

it.each([
  ['coordinator', 'dist/apps/coordinator', '8400', '9400'],
  ['router-node', 'dist/apps/router-node', '8500', '9500'],
  ['parent', 'dist/apps/parent', '8600', '9600'],
])('configures the entry point, address and health check of the %s', (target, program, port, monitorPort) => {
  expect(readImage(target)).toEqual({
    program,
    environment: {
      NODE_ENV: 'production',
      SECAGG_HOST: '::',
      SECAGG_DATA_DIR: '/var/lib/secagg',
      SECAGG_PORT: port,
      SECAGG_MONITOR_PORT: monitorPort,
    },
    user: '10001:10001',
    workdir: '/app',
    entrypoint: ['node', 'main.js'],
    health: ['node', '-e', expect.stringContaining('/healthz') as unknown],
  });
});

it('lets the CLI image run from any working directory', () => {
  expect(readImage('secagg')).toMatchObject({
    program: 'dist/tools/cli',
    user: '10001:10001',
    entrypoint: ['node', '/app/main.js'],
  });
});
