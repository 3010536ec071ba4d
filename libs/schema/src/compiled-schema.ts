import * as z from 'zod';

/** A schema is compiled after this many uses. Compiling takes 2 ms and saves 2 to 10 microseconds per use. */
const COMPILE_AFTER_USES = 200;

/** Replaces a schema with its compiled form once it has been used often enough to repay the compilation. */
export class LazilyCompiled<Schema extends z.ZodType> {
  private uses = 0;

  constructor(public schema: Schema) {}

  countUses(uses: number): void {
    if (this.uses >= COMPILE_AFTER_USES) return;
    this.uses += uses;
    if (this.uses >= COMPILE_AFTER_USES) this.schema = z.compile(this.schema);
  }
}
