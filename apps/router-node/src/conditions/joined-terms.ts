import { dirname } from 'node:path';
import { readAcceptedTerms } from '@secagg/host/accepted-terms';
import { reliedTermsSchema } from '@secagg/protocol/internal/policy/weaker-terms';
import { type Config } from '../config';

/** Reads the terms that `secagg join` saved next to the authority's key. */
export const readJoinedTerms = ({
  authorityKeyFile,
}: Pick<Config, 'authorityKeyFile'>): ReturnType<typeof readAcceptedTerms> =>
  authorityKeyFile ? readAcceptedTerms(dirname(authorityKeyFile), reliedTermsSchema) : {};
