/**
 * Creates and reads the ids that a gateway copies from a ranking into its reports.
 *
 * The id of a scored request is encrypted with AES-256-GCM and bound to the drawn model. It contains the time, the coin
 * if the request is in the trial, and the weights for the savings report. Every other id consists of random bytes of
 * the same length. Without the node's identity key, an id therefore reveals nothing and cannot be converted into a
 * trial id, and the node needs no state to recognise its ids after a restart.
 */
import { createCipheriv, createDecipheriv, createSecretKey, hkdfSync, type KeyObject, randomBytes } from 'node:crypto';
import { type RankingNote, type Ticket } from '@secagg/node-feature/core-types';
import { drawId } from '../../../secrets/secret-random';

const NONCE_BYTES = 12;
/** The offsets of the encrypted fields. The flags state which of the coin and the comparison are present. */
const AT = { flags: 0, coin: 1, time: 5, hour: 11, floats: 15, end: 31 };
const FLOATS = ['belief', 'servedWeight', 'routedWeight', 'levelWeight'] as const;
const HAS_COIN = 1;
const HAS_COMPARISON = 2;
const TIME_BYTES = 6;
const TAG_BYTES = 16;
const ID_BYTES = NONCE_BYTES + AT.end + TAG_BYTES;
const KEY_INFO = 'secagg/v1/ranking-id';

/** A coin is stored as an integer below this number. */
export const COIN_RANGE = 2 ** 32;

export class RankingIds {
  private readonly key: KeyObject;

  constructor(identityKey: Uint8Array) {
    this.key = createSecretKey(new Uint8Array(hkdfSync('sha256', identityKey, '', KEY_INFO, 32)));
  }

  /**
   * @param model the chosen model, under the fleet's name
   * @param trialCoin in [0, 1), or undefined if the request is not in the trial
   */
  create(model: string, trialCoin: number | undefined, nowMs: number, comparison?: RankingNote): string {
    if (trialCoin === undefined && !comparison) return drawId(ID_BYTES);
    const content = Buffer.alloc(AT.end);
    content[AT.flags] = (trialCoin === undefined ? 0 : HAS_COIN) | (comparison ? HAS_COMPARISON : 0);
    content.writeUInt32BE(Math.floor((trialCoin ?? 0) * COIN_RANGE), AT.coin);
    content.writeUIntBE(nowMs, AT.time, TIME_BYTES);
    content.writeUInt32BE(comparison?.hour ?? 0, AT.hour);
    FLOATS.forEach((name, i) => content.writeFloatBE(comparison?.[name] ?? 0, AT.floats + 4 * i));
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv('aes-256-gcm', this.key, nonce).setAAD(Buffer.from(model));
    return Buffer.concat([nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()]).toString('base64url');
  }

  /** Returns undefined unless this node created the id for a scored request with this model. */
  read(id: string, model: string): Ticket | undefined {
    const bytes = Buffer.from(id, 'base64url');
    if (bytes.length !== ID_BYTES) return undefined;
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv('aes-256-gcm', this.key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(Buffer.from(model)).setAuthTag(bytes.subarray(-TAG_BYTES));
    const content = decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES));
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    const floats = FLOATS.map((name, i) => [name, content.readFloatBE(AT.floats + 4 * i)] as const);
    const comparison = { hour: content.readUInt32BE(AT.hour), ...Object.fromEntries(floats) } as RankingNote;
    return {
      nonce,
      coin: content[AT.flags] & HAS_COIN ? content.readUInt32BE(AT.coin) : undefined,
      comparison: content[AT.flags] & HAS_COMPARISON ? comparison : undefined,
      rankedAtMs: content.readUIntBE(AT.time, TIME_BYTES),
    };
  }
}
