import { fileURLToPath } from 'node:url';

/**
 * The directory `deploy` of a checkout or an installed package. The bundle in dist/tools/cli is three directories below
 * the package root, and this source file can be deeper.
 */
export const DEPLOY_URL = new URL('../../../deploy/', import.meta.url.replace(/(?<=\/src\/)\w+\/(?=[\w-]+\.ts$)/, ''));

/** The manual's directory, which messages cite as `docs`. The container images omit it. */
export const MANUAL_PATH = fileURLToPath(new URL('../docs', DEPLOY_URL));

/** The path of the LiteLLM hook. */
export const HOOK_PATH = fileURLToPath(new URL('litellm/secagg_router.py', DEPLOY_URL));
