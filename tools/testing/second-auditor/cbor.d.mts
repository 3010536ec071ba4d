/** A decoded CBOR map. Maps are plain objects, and the caller is responsible for validating their fields. */
interface CborMap {
  readonly body: Buffer;
  readonly signature: Buffer;
  readonly fleet: string;
  readonly header: CborMap;
  readonly boxes: readonly { readonly encapsulation: Buffer; readonly ciphertext: Buffer }[];
}
export function decodeCbor(bytes: Uint8Array, what: string): CborMap;
