/**
 * The kinds of misbehaviour. A `two-...` kind means that a party signed two different messages where only one is
 * allowed. `wrong-answer` means that t other holders of a piece contradict the party's hash of it. `invalid-input`
 * means that a router's proof of validity is false, and `wrong-check` that a member misreported such a proof.
 */
export const EVIDENCE_KINDS = [
  'two-seats',
  'two-epochs',
  'two-reports',
  'two-votes',
  'two-answers',
  'wrong-answer',
  'two-contributions',
  'two-announcements',
  'two-proposals',
  'two-receipts',
  'two-hand-overs',
  'invalid-input',
  'wrong-check',
] as const;
