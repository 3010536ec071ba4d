/** Reads a service's responses in the form in which a stored fleet records them. */
import { createHash } from 'node:crypto';

/**
 * Returns the parsed body of a JSON response, or the SHA-256 hash of any other body.
 * @throws Error if the request fails
 */
export async function fetchResponse(url: string, token: string | undefined): Promise<unknown> {
  const headers = { accept: 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(url, { headers });
  const bytes = Buffer.from(await response.arrayBuffer());
  if (!response.ok) throw new Error(`${url} responded with status ${response.status}: ${bytes.toString()}`);
  const isJson = response.headers.get('content-type')?.includes('json');
  return isJson ? JSON.parse(bytes.toString()) : createHash('sha256').update(bytes).digest('hex');
}
