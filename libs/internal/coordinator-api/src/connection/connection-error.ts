/** A failure to open a connection. No part of the request has been sent. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';

  /**
   * @param code an error code of the system, Node.js or undici, such as ECONNREFUSED
   * @param advice the likely fix, as an imperative
   */
  constructor(
    readonly code: string | undefined,
    message: string,
    readonly advice?: string,
  ) {
    super(message);
  }
}

/** The error has undici's code, which earlier releases also report in `details.network`. */
export const createConnectTimeout = (limitMs: number, stage: string): ConnectionError =>
  new ConnectionError('UND_ERR_CONNECT_TIMEOUT', `timed out after ${limitMs} ms while ${stage}`);
