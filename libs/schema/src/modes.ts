/**
 * The modes of a round, and the table of those that cannot be combined. Every party applies the table for itself, and
 * `npm run reference` copies it to docs/reference/rounds.md. The second auditor has its own rules.
 */

export const MODE_NAMES = {
  layout: 'a signed layout',
  proofs: 'proofs for signed pairs',
  vectors: 'vectors',
  otherUnit: 'the privacy unit router or example',
  watch: 'watched models',
  lattice: 'a lattice suite',
  xwing: 'X-Wing',
} as const;
export type Mode = keyof typeof MODE_NAMES;
export type Modes = Readonly<Partial<Record<Mode, boolean>>>;

export interface ModeConflict {
  /** The mode whose check reports the conflict. */
  readonly mode: Mode;
  readonly excluded: Mode;
  readonly reason: string;
}

type Reasons = Partial<Record<Mode, Partial<Record<Mode, string>>>>;

const NO_REQUESTS = 'a vector contains no requests';
const CLIPPED = 'a clipped vector is not a sum of requests';
const NEEDS_PAD = 'the proofs require the suite pad';

const REJECTED: Reasons = {
  layout: {
    vectors: NO_REQUESTS,
    otherUnit: 'its fields are scaled for one request',
  },
  proofs: { lattice: NEEDS_PAD },
  watch: { vectors: NO_REQUESTS, otherUnit: CLIPPED },
  xwing: { lattice: 'the lattice suites make no post-quantum claim' },
};

export const MODE_CONFLICTS: readonly ModeConflict[] = Object.entries(REJECTED).flatMap(([mode, others]) =>
  Object.entries(others).map(([excluded, reason]) => ({ mode: mode as Mode, excluded: excluded as Mode, reason })),
);

/** The fields that select modes. A cluster's policy, a plan and an announcement each have some of them. */
interface ModeTerms {
  readonly layout?: {
    readonly input?: string;
    readonly pairs?: { readonly proofs: boolean };
    readonly max_requests_per_pair?: number;
    readonly vector?: object;
  };
  readonly verified_inputs?: object;
  readonly privacy_units?: readonly string[];
  readonly privacy?: { readonly unit?: string };
  readonly vector?: object;
  readonly watch?: object;
  readonly suite?: string;
  readonly suites?: readonly string[];
  readonly sealing_suites?: readonly string[];
}

/** Returns the modes of a policy, plan or announcement. A round's unit and suite override a policy's. */
export function getModes(terms: ModeTerms): Modes {
  const { layout, privacy } = terms;
  const announcesPairs = layout?.max_requests_per_pair !== undefined;
  const units = privacy?.unit === undefined ? terms.privacy_units : [privacy.unit];
  const suites = terms.suite === undefined ? terms.suites : [terms.suite];
  return {
    layout: layout?.input !== undefined,
    proofs: announcesPairs ? terms.verified_inputs !== undefined : layout?.pairs?.proofs,
    vectors: (terms.vector ?? layout?.vector) !== undefined,
    otherUnit: units?.some((unit) => unit !== 'request'),
    watch: terms.watch !== undefined,
    lattice: suites?.every((suite) => suite !== 'pad'),
    xwing: terms.sealing_suites?.some((suite) => suite.includes('xwing')),
  };
}

export const listConflicts = (modes: Modes): ModeConflict[] =>
  MODE_CONFLICTS.filter(({ mode, excluded }) => modes[mode] && modes[excluded]);

export const describeConflict = (
  { mode, excluded, reason }: ModeConflict,
  names: Readonly<Record<Mode, string>> = MODE_NAMES,
): string => `${names[mode]} cannot be combined with ${names[excluded]}, because ${reason}`;

/** Describes the first conflict that the check of one of the `checked` modes reports, if there is one. */
export function findConflict(modes: Modes, ...checked: readonly Mode[]): string | undefined {
  const conflict = listConflicts(modes).find(({ mode }) => checked.includes(mode));
  return conflict && describeConflict(conflict);
}
