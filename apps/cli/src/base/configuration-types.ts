/**
 * The types of the configurations that the command writes. They come from the services' own schemas, so a misspelt
 * setting does not compile. TypeScript ignores unknown names in a spread object, so give such a literal a `satisfies`.
 */
import type { CoordinatorSettings } from '../../../coordinator/src/config';
import type { RouterNodeSettings } from '../../../router-node/src/config';

type DeepReadonly<Value> = Value extends object ? { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> } : Value;

export type CoordinatorConfiguration = DeepReadonly<CoordinatorSettings>;
export type ClusterConfiguration = NonNullable<CoordinatorConfiguration['clusters']>[number];
export type ClusterChanges = Partial<ClusterConfiguration>;
export type Trigger = NonNullable<ClusterConfiguration['trigger']>;
export type IntervalTrigger = Extract<Trigger, { kind: 'interval' }>;

export type NodeSettingName = keyof RouterNodeSettings;
export type NodeChanges = Partial<DeepReadonly<RouterNodeSettings>>;
