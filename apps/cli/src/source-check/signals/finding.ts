/** Something that the sample shows. A contradiction means that the router must change, or the fleet's options. */
export interface Finding {
  readonly code: string;
  readonly isContradiction: boolean;
  readonly detail: string;
}

export const note = (code: string, detail: string): Finding => ({ code, isContradiction: false, detail });
export const contradict = (code: string, detail: string): Finding => ({ code, isContradiction: true, detail });
