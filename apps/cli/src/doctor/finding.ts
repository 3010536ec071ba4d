/** The result of one check of `secagg doctor`. */
export interface Finding {
  /** A stable code that identifies the problem or the check. */
  readonly check: string;
  readonly state: 'ok' | 'fault';
  readonly detail: string;
  /** The suggested fix. */
  readonly action?: string;
}

export const ok = (check: string, detail: string): Finding => ({ check, state: 'ok', detail });

export const fault = (check: string, detail: string, action: string): Finding => ({
  check,
  state: 'fault',
  detail,
  action,
});
