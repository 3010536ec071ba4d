const PORTS = { coordinator: ['8400', '9400'], 'router-node': ['8500', '9500'], parent: ['8600', '9600'] };

export type ServiceImage = keyof typeof PORTS;

/** Returns the variables that a service's image sets. test/images.full.spec.ts compares them with the built images. */
export const getImageEnvironment = (image: ServiceImage): Readonly<Record<string, string>> => ({
  NODE_ENV: 'production',
  SECAGG_HOST: '::',
  SECAGG_DATA_DIR: '/var/lib/secagg',
  SECAGG_PORT: PORTS[image][0],
  SECAGG_MONITOR_PORT: PORTS[image][1],
});
