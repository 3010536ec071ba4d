/**
 * The declaration of a term of the policy (docs/design/adr/0317-each-term-is-declared-once.md). The declarations are in
 * `terms`. They only decide the signed values and their texts. The roles enforce a signed term on their own.
 */
import { type ClusterPolicy } from '@secagg/schema';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import type * as z from 'zod';
import { type Owners } from '../core/fleet/recommended-terms';
import { type ExpectedRound } from '../core/round/pair-minimum';
import { type TermName } from './choices';
import { type Draft, type SignedCluster } from './draft';

type Parser<Value> = (text: string) => Value;

/** The command's parsers for the values of options. */
export interface OptionParsers extends Record<NumberKind, Parser<number>>, Record<ListKind, Parser<string[]>> {
  oneOf<Choice extends string>(...choices: readonly Choice[]): Parser<Choice>;
  choiceList<Choice extends string>(...choices: readonly Choice[]): Parser<Choice[]>;
  /** Makes a repeated option combine its lists. */
  collect(parse: Parser<string[]>): Parser<string[]>;
  /** @param expected completes the sentence "It must be …" */
  rejectValue(expected: string): never;
}
type NumberKind = 'count' | 'positiveCount' | 'groupedCount' | 'positive' | 'nonNegative';
type ListKind = 'wordList' | 'nameList' | 'membersOrAll';

export type HelpGroup = 'Recommended' | 'Setup' | 'Privacy' | 'Inputs' | 'Cluster' | 'Committee' | 'Signed documents';

/** The settings of the node whose owner reads the guarantee. */
export interface Member {
  readonly delta: number;
  readonly unit: PrivacyUnit;
  readonly scoresPerPair: number | undefined;
}

/** The paragraphs that `secagg join` saves, and the sentences that it shows on a terminal instead. */
export interface Consent {
  readonly full: readonly string[];
  readonly summary: readonly string[];
}

/** The texts about a term. A function returns false or undefined in place of a text that does not apply. */
interface Wording {
  /** Returns the term's values by label, from which a command lists the changes. */
  show(signed: SignedCluster): Readonly<Record<string, string>>;
  /** Warns the operator about a value that is allowed, but rarely intended. */
  warn(signed: SignedCluster, expected: ExpectedRound): readonly Optional[];
  /**
   * States what the operator and the members must know or do after a change. A fleet cannot know whether it has a
   * parent, so the parent itself reports the terms in which its cohorts differ.
   */
  warnAboutChange(before: ClusterPolicy, after: ClusterPolicy): readonly Optional[];
  consent(signed: SignedCluster, member: Member): Consent | false;
}
export type Optional = string | false | undefined;

export interface ClusterWithRoster extends SignedCluster {
  /** The unrevoked routers on the roster, whatever their cluster. */
  readonly roster: readonly string[];
}

/**
 * A value that a member's guarantee relies on, and that no setting of its node enforces. If it becomes weaker, the node
 * declines rounds until its owner consents.
 */
export interface Reliance<Value = unknown> {
  /** The value's field in a node's record of accepted terms. Stored records have it, so it must never change. */
  readonly key: string;
  readonly schema: z.ZodType<Value>;
  read(signed: ClusterWithRoster): Value;
  /** The value that an earlier release accepted without recording it, because it rejected every other value. */
  readonly unrecorded?: Value;
  /** Returns a clause that states the change if the active value is or may be weaker, and otherwise false. */
  describeWeaker(earlier: Value, active: Value): string | false;
  /** Combines several earlier values, so that the clause of a `note` states every change. */
  combine?(earlier: readonly Value[], active: Value): Value;
  /** Returns the value to record if the active one is not weaker. By default, that is the active value. */
  record?(earlier: Value, active: Value): Value;
  /** The change is not necessarily weaker, so the node reports it with this note, and needs no consent. */
  readonly note?: 'candidates_changed';
}

/** Infers the type of the value from the schema. */
export const relyOn = <Value>(reliance: Reliance<Value>): Reliance<Value> => reliance;

/** A term that every cluster of reward signals gets unless its operator declines it. */
interface Protection {
  /** The protection's name in a sentence. */
  readonly name: string;
  /** The option that declines it, as the operator types it, or null if none does. Fleet directories store this text. */
  readonly declinedBy: string | null;
  isMissing(signed: SignedCluster, owners: Owners): boolean;
  /** Its prerequisites. An operator who declines one of them also declines this protection. */
  readonly needs?: readonly TermName[];
  /** States an effect of `secagg fleet upgrade` adding it, apart from those that any change reports. */
  describeAddition?(after: ClusterPolicy): Optional;
}

interface Declaration<Value> {
  /** Null if the term only follows from other terms. */
  readonly option: {
    readonly flags: `--${string}`;
    readonly group: HelpGroup;
    readonly help: string;
    /** Null for a flag without a value. */
    readonly parse: ((parsers: OptionParsers) => Parser<Value>) | null;
  } | null;
  /** Null if the option does nothing unless it is given. */
  readonly default: {
    readonly text: string;
    /** Applies the default to every version of the policy, and not only to a new fleet or cluster. */
    readonly isRenewed?: true;
    /** Returns the value of a new fleet or cluster. The draft has the terms that precede this one in `TERMS`. */
    choose(draft: Draft): Value | undefined;
  } | null;
  write(draft: Draft, value: Value): void;
  /** Checks the prerequisites once all terms are written. Returns the problem and its remedy, if there is one. */
  readonly requires: ((draft: Draft) => Optional) | null;
  /** Derives the values that depend on the finished layout. */
  finish?(draft: Draft): void;
  /**
   * The first release that reads the term, because an earlier party rejects the whole policy. Null for the terms from
   * before 0.19.0, which commands do not check.
   */
  readonly since: { readonly release: string; isSigned(signed: SignedCluster): boolean } | null;
  /** Empty if a change cannot weaken a member's guarantee, or if a setting of each node limits the term. */
  readonly weaker: readonly Reliance[];
}

type Scope<Value> =
  | {
      /** A term of the fleet applies to all clusters. An omitted option leaves the signed value, unless `retain` adapts it. */
      readonly scope: 'fleet' | 'cluster';
      retain?(before: SignedCluster, draft: Draft): Value | undefined;
    }
  | {
      /** Only a cluster with signed pairs has the term. Each policy builds the layout again from all its terms. */
      readonly scope: 'layout';
      /** Returns the value of an existing cluster whose command omits the option. */
      retain(before: SignedCluster, draft: Draft): Value | undefined;
      /** Returns the term's clause in the description of the signed pairs. */
      readonly describe: ((pairs: SignedPairs) => Optional) | null;
    };

/** A protection must decide on each of its texts. */
type Texts =
  | { readonly protection: Protection; readonly wording: { readonly [Text in keyof Wording]: Wording[Text] | null } }
  | { readonly protection: null; readonly wording: Partial<Wording> };

/** @template Value the value of the term's option */
export type Term<Value> = Declaration<Value> & Scope<Value> & Texts;

/** The options of a policy contradict each other, or a term's prerequisite is missing. */
export class TermError extends Error {
  override readonly name = 'TermError';

  /** @param remedy names options of the command, so another caller can replace it */
  constructor(
    readonly term: string,
    readonly problem: string,
    remedy?: string,
  ) {
    super(remedy ? `${problem}; ${remedy}` : problem);
  }
}
