import { fileURLToPath } from 'node:url';

/**
 * The path of the LiteLLM hook in a checkout or an installed package. This source file and its bundle in
 * dist/tools/cli are both three directories below the package root, so the same relative path works for either.
 */
export const HOOK_PATH = fileURLToPath(new URL('../../../deploy/litellm/secagg_router.py', import.meta.url));
