/** The modules that define messages. `message-modules.full.spec.ts` checks that none is missing. */
export * from '@secagg/schema/internal/messages/epoch';
export * from '@secagg/schema/internal/messages/evidence';
export * from '@secagg/schema/internal/messages/fields';
export * from '@secagg/schema/internal/messages/fleet';
export * from '@secagg/schema/internal/messages/freshness';
export * from '@secagg/schema/internal/messages/operator';
export * from '@secagg/schema/internal/messages/progress-proof';
export * from '@secagg/schema/internal/messages/read-proof';
export * from '@secagg/schema/internal/messages/round';
export * from '@secagg/schema/internal/messages/total';
export * from '@secagg/schema/internal/messages/transcript';
export * from '@secagg/schema/internal/messages/work';
