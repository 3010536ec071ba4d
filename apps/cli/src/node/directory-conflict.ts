/** The error for a directory that another node occupies. */
import { CommandError } from '../base/output';

/** `join` advises another `--dir`. The installer's directory is fixed, so it supplies its own remedy. */
export class DirectoryConflict extends CommandError {
  /**
   * @param describe builds the message around a remedy
   * @param remedy the advice for the user of `join`
   */
  constructor(
    readonly describe: (remedy: string) => string,
    remedy: string = 'choose a different directory with --dir',
  ) {
    super(describe(remedy));
  }
}
