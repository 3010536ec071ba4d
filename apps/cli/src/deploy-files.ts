import { fileURLToPath } from 'node:url';

/**
 * The directory `deploy` of a checkout or an installed package. This source file and its bundle in dist/tools/cli are
 * both three directories below the package root, so the same relative path works for either.
 */
export const DEPLOY_URL = new URL('../../../deploy/', import.meta.url);

/** The manual's directory, which messages cite as `docs`. The container images omit it. */
export const MANUAL_PATH = fileURLToPath(new URL('../docs', DEPLOY_URL));

/** The path of the LiteLLM hook. */
export const HOOK_PATH = fileURLToPath(new URL('litellm/secagg_router.py', DEPLOY_URL));
