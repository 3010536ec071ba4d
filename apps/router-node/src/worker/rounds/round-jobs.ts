/** The store's service for rounds. It applies the policy's terms, builds contributions and settles their claims. */
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { type PublishedSums, type RetainedRound } from '../../store/observations/claims/carried-totals';
import { evictClaimSurplus } from '../../store/observations/claims/claim-surplus';
import { type ClaimOutcome } from '../../store/observations/claims/claims';
import { type PeriodTerms, type StoreAge } from '../../store/observations/claims/periods';
import { type Preparation, type Prepared } from '../messages';
import { type StoreParts } from '../store-parts';
import { RoundPreparation } from './prepare-round';
import { type Steps } from './read-places';

interface Settlement {
  readonly roundKey: string;
  readonly outcome: ClaimOutcome;
  readonly published?: PublishedSums | undefined;
}

const ignore = (): void => undefined;

/** With quotas, a claim has too many rows to block the reports, and it covers every key, so it does not need to. */
const hasLongClaims = ({ tables }: StoreParts): boolean => tables.sample.sampler.quota !== undefined;

export class RoundJobs {
  /** The rounds whose preparation failed after it had claimed the rows. */
  private readonly failedRounds = new Set<string>();

  constructor(private readonly parts: StoreParts) {}

  /** Applies the policy's terms to later reports, and returns how far back the store's data reaches. */
  setPeriodTerms(terms: PeriodTerms | undefined): Promise<StoreAge> {
    const { jobs, tables, sample, options } = this.parts;
    const retains = terms !== undefined && options.config.requestsPerRequester === undefined;
    return jobs.once('round', () => {
      tables.carried.retainOnly(retains ? buildSignedFields(terms.layout) : undefined);
      tables.periods.setTerms(terms);
      sample.reset();
      return tables.periods.age;
    });
  }

  /** Waits for the jobs of earlier claims, so that no policy changes the rows that a round is reading. */
  setSignedPairs(pairs: SignedPairs | undefined): Promise<void> {
    const { jobs, tables, sample } = this.parts;
    return jobs.once('claim', () => {
      sample.reset();
      tables.sample.setSignedPairs(pairs);
    });
  }

  listRetainedRounds(): Promise<RetainedRound[]> {
    return this.parts.jobs.once('round', () => this.parts.tables.carried.list());
  }

  /** Counts a request that was eligible for the trial. It skips the job queue, so that it precedes the report. */
  addEligible(): Promise<void> {
    return Promise.resolve(this.parts.tables.trial.addEligible());
  }

  /** Claims the data for a round and builds the contribution. If that fails, the data waits for the next round. */
  async prepare(preparation: Preparation): Promise<Prepared> {
    const { jobs, tables, sample, options, now } = this.parts;
    const cancelFailedRounds = async (): Promise<void> => {
      for (const roundKey of this.failedRounds) {
        await this.settleClaim({ roundKey, outcome: 'unused' });
        this.failedRounds.delete(roundKey);
      }
    };
    if (this.failedRounds.size > 0) await cancelFailedRounds();
    const job = new RoundPreparation(tables, options, preparation, now);
    const steps = job.run();
    const step = (): { done: Prepared } | undefined => {
      const { done, value } = steps.next();
      sample.reset();
      return done ? { done: value } : undefined;
    };
    // A round that reads in steps follows any settlement in progress, which returns its places only at the end.
    const sharesTime = hasLongClaims(this.parts);
    const preparing = jobs.do(sharesTime ? 'claim' : 'round', step, { sharesTime });
    // These jobs must precede a policy that arrives in the meantime, which would assign all rows in one step.
    queueSteps(this.parts, shrinkClaim(this.parts));
    queueSteps(this.parts, assignClaims(this.parts));
    const prepared = await preparing.catch(async (error: unknown) => {
      if (job.isIncomplete) this.failedRounds.add(job.round.key);
      await cancelFailedRounds().catch(ignore);
      throw error;
    });
    // The contribution must not wait for this job.
    void jobs.once('claim', () => learnCatalogue(this.parts, job.round.config.layout.keys)).catch(ignore);
    return prepared;
  }

  /** Deletes the data of a round, or returns it to the waiting state. The call is idempotent. */
  async settleClaim({ roundKey, outcome, published }: Settlement): Promise<void> {
    const { jobs, tables, sample, account } = this.parts;
    const step = (): boolean => {
      const isDone = tables.claims.settleNextChunk(roundKey, outcome, {
        beforeRelease() {
          account.settle(roundKey, outcome, published);
          tables.carried.settle(roundKey, outcome, published);
        },
        afterReturn: () => tables.sample.sampler.reviewReturnedRows(),
      });
      // SQLite overwrites deleted rows in the database file, but the write-ahead log still holds their earlier pages.
      if (isDone && outcome !== 'unused') tables.checkpoint();
      return isDone;
    };
    // Reports wait for returning rows, because the end of a chunk must not decide which rows a score can reach.
    await sample.changeInSteps(jobs, 'claim', step, { sharesTime: outcome !== 'unused' && hasLongClaims(this.parts) });
  }

  /** Cancels the claims of all other rounds, which the node never answered, so that their data can be used again. */
  async cancelClaimsExcept(roundKeys: readonly string[]): Promise<void> {
    for (const { roundKey } of this.parts.tables.claims.all())
      if (!roundKeys.includes(roundKey)) await this.settleClaim({ roundKey, outcome: 'unused' });
    // A restart may have lowered the limits, so shrinking a claim now could evict rows that its round has counted.
    queueSteps(this.parts, assignClaims(this.parts));
  }
}

/** Queues work on claimed rows that a contribution must not wait for. A settlement is correct even if it fails. */
function queueSteps(parts: StoreParts, steps: Steps<void>): void {
  const options = { sharesTime: hasLongClaims(parts) };
  void parts.sample.changeInSteps(parts.jobs, 'claim', () => steps.next().done === true, options).catch(ignore);
}

function* shrinkClaim({ tables, account }: StoreParts): Steps<void> {
  const claim = tables.observations.waiting.findUnassignedClaim();
  if (!claim) return;
  const eviction = evictClaimSurplus(tables);
  while (!eviction.next().done) {
    account.stored.forgetClaim(claim.roundKey);
    yield;
  }
}

function* assignClaims(parts: StoreParts): Steps<void> {
  if (hasLongClaims(parts)) parts.account.countClaims();
  while (!parts.tables.claims.assignNextChunk()) yield;
}

function learnCatalogue({ tables }: StoreParts, keys: readonly string[]): void {
  const { catalogue, features } = tables;
  if (catalogue.learn(keys)) features.notify({ kind: 'catalogueChanged' });
}
