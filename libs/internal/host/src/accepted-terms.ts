/**
 * The terms that a node's owner accepted by running `secagg join`, and that no setting of the node enforces. The command
 * records them in the node's directory, next to the guarantee that it writes for people
 * (docs/design/adr/0231-the-record-of-accepted-terms.md).
 */
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterPolicy } from '@secagg/schema';
import * as z from 'zod';
import { getErrorMessage } from './faults';
import { parseJsonFile } from './settings/text-file';
import { InvalidValueError } from './settings/text-value';
import { type ReliedTerms, reliedTermsSchema } from './weaker-terms';

export interface Terms {
  readonly hasSpeed: boolean;
  /** The minimum of routers per pair, which is 1 if there is none. */
  readonly routers: number;
  readonly hasQuotas: boolean;
  /** The other terms, as far as they are known. */
  readonly relied?: ReliedTerms;
}

interface AcceptedTerms extends Terms {
  /** Undefined if the terms come from a guarantee whose title is missing. */
  readonly policyVersion: number | undefined;
  readonly acceptedAtMs: number;
}

interface StoredTerms {
  readonly terms?: AcceptedTerms | undefined;
  /** Names a file that exists but was ignored, and the reason. */
  readonly problem?: string | undefined;
}

/** Ignores unknown fields, which a later release may add. */
const recordSchema = z.object({
  policy_version: z.int().nonnegative(),
  accepted_at: z.iso.datetime(),
  measures_speed: z.boolean(),
  min_routers_per_pair: z.int().positive(),
  /** Absent in the records of 0.12.0, which had no quotas. */
  has_quotas: z.boolean().default(false),
  /** Absent in the records of releases before 0.18.0. */
  relied_terms: reliedTermsSchema.optional(),
});

/**
 * The wording of releases 0.7.0 to 0.11.0, which wrote no record, and that of 0.13.0 for quotas. It must not follow
 * changes to today's text.
 */
const RELEASED_WORDING = {
  title: /The privacy guarantee under version (\d+) of/,
  speed: 'The fleet measures speed, so the output tokens per second of your requests enter its sums.',
  minimum: /a pair is decrypted only if about (\d+) routers/,
  quotas: 'The policy has quotas,',
};

export const locateTermsRecord = (directory: string): string => join(directory, 'accepted-terms.json');
export const locateGuarantee = (directory: string): string => join(directory, 'privacy.txt');

export const getTerms = (layout: ClusterPolicy['layout']): Terms => ({
  hasSpeed: layout?.measures.includes('speed') ?? false,
  routers: layout?.pairs?.minimum?.routers ?? 1,
  hasQuotas: layout?.pairs?.quota !== undefined,
});

export const createTermsRecord = (
  terms: Terms,
  policyVersion: number,
  nowMs: number,
): z.infer<typeof recordSchema> => ({
  policy_version: policyVersion,
  accepted_at: new Date(nowMs).toISOString(),
  measures_speed: terms.hasSpeed,
  min_routers_per_pair: terms.routers,
  has_quotas: terms.hasQuotas,
  relied_terms: terms.relied,
});

/** Reads the record, or else the guarantee. Never throws, because the terms only decide whether the owner is warned. */
export function readAcceptedTerms(directory: string): StoredTerms {
  const record = readIfPresent(locateTermsRecord(directory), readRecord);
  const guarantee = readIfPresent(locateGuarantee(directory), readGuarantee);
  if (!record.terms) return { terms: guarantee.terms, problem: record.problem ?? guarantee.problem };
  // The versions differ if an earlier release has repeated `join`, or if `join` was interrupted between its two writes.
  // In both cases, the guarantee has the terms that the owner last saw.
  const statedVersion = guarantee.terms?.policyVersion;
  return statedVersion === undefined || statedVersion === record.terms.policyVersion ? record : guarantee;
}

function readIfPresent(file: string, read: (file: string) => AcceptedTerms): StoredTerms {
  try {
    return { terms: read(file) };
  } catch (error) {
    if (error instanceof InvalidValueError) return { problem: `${file} ${error.message}` };
    const { code = getErrorMessage(error) } = error as NodeJS.ErrnoException;
    return code === 'ENOENT' ? {} : { problem: `${file} cannot be read (${code})` };
  }
}

function readRecord(file: string): AcceptedTerms {
  const { data: record, error } = recordSchema.safeParse(parseJsonFile(readFileSync(file)));
  if (error) throw new InvalidValueError(`has no valid ${error.issues[0].path.join('.') || 'JSON object'}`);
  return {
    hasSpeed: record.measures_speed,
    routers: record.min_routers_per_pair,
    hasQuotas: record.has_quotas,
    relied: record.relied_terms,
    policyVersion: record.policy_version,
    acceptedAtMs: Date.parse(record.accepted_at),
  };
}

function readGuarantee(file: string): AcceptedTerms {
  const text = readFileSync(file, 'utf8');
  const title = RELEASED_WORDING.title.exec(text);
  return {
    hasSpeed: text.includes(RELEASED_WORDING.speed),
    routers: Number(RELEASED_WORDING.minimum.exec(text)?.[1] ?? 1),
    hasQuotas: text.includes(RELEASED_WORDING.quotas),
    policyVersion: title ? Number(title[1]) : undefined,
    acceptedAtMs: statSync(file).mtimeMs,
  };
}
