/** Applies the environment's variables to a node's configuration, as the node does when it starts. */
import { previewSettings } from '@secagg/host/settings/read-settings';
import * as z from 'zod';
import { type NodeSettingName } from '../base/configuration-types';
import { setUpSchema } from './local-set-up';
import { type NodeSettings } from './node-directory';

const effectiveSchema = setUpSchema.extend({
  budgetProtects: z.enum(['window', 'event']),
  compareKeyFile: setUpSchema.shape.tokenFile,
  maxObservations: z.int().positive(),
  maxRequestsPerRound: z.int().positive(),
  scoresPerPair: z.int().nonnegative(),
} satisfies Partial<Record<NodeSettingName, z.ZodType>>);

/**
 * Ignores invalid values, which the node itself reports.
 * @param directory the node's directory, against which the relative paths in `settings` are resolved
 */
export const readEffectiveSettings = (
  settings: NodeSettings,
  directory: string = '.',
): Partial<z.output<typeof effectiveSchema>> => previewSettings(effectiveSchema, process.env, settings, directory);
