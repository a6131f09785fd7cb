import { InvalidArgumentError } from '../../base/errors.ts'
import { crc32 } from '../../base/bytes/checksum.ts'
import type { Batch } from '../../records/batch.ts'
import {
  LEGACY_CRC_FROM,
  LEGACY_CRC_POSITION,
  LEGACY_HEADER_V0_BYTES,
  LEGACY_HEADER_V1_BYTES,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import { RecordCursor } from '../../records/record.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { rewriteBatch, rewriteWrapper } from '../../records/rewrite.ts'
import { hmacSha256 } from './hmac.ts'

const INT32_BYTES = 4

const MIN_SECRET_LENGTH = 16

/**
 * Replaces the keys, values and headers of records by letters of the same length, for the `redact`
 * command. The letters come from an HMAC, so the same bytes become the same letters and keys can
 * still be compared, but nobody without the secret can find out what they were.
 */
export class Redaction {
  readonly #digestOf: (bytes: Buffer) => string

  /** Throws InvalidArgumentError for a secret that is too short to be random. */
  constructor(secret: string) {
    if ([...secret].length < MIN_SECRET_LENGTH) {
      throw new InvalidArgumentError(
        `--secret has fewer than ${MIN_SECRET_LENGTH} characters, which would let anybody test guesses of the contents`,
        {
          hint: 'without --secret, a random one is taken; "openssl rand -base64 24" makes one for several runs',
        },
      )
    }
    this.#digestOf = hmacSha256(secret)
  }

  /** Overwrites the bytes with letters, in place. */
  mask(bytes: Buffer): void {
    const { length } = bytes
    if (length === 0) return
    const digest = this.#digestOf(bytes)
    const first = Math.min(length, digest.length)
    for (let i = 0; i < first; i++) bytes[i] = A + (digest.charCodeAt(i) % LETTERS)
    for (let done = first; done < length; done *= 2) bytes.copyWithin(done, 0, done)
  }

  /**
   * Returns the redacted batch, with a valid checksum. Its size stays the same unless it is
   * compressed, and all other fields are unchanged. The contents of the given batch may be
   * overwritten too.
   */
  batch(batch: Batch): Buffer {
    if (batch.isControl) return Buffer.from(batch.buffer)
    if (batch instanceof RecordBatch) return this.#records(batch)
    if (!(batch instanceof LegacyBatch) || !batch.isCompressed) return this.#message(batch)
    const inner = batch.innerMessages().map((message) => this.#message(message))
    return rewriteWrapper(batch, Buffer.concat(inner))
  }

  #records(batch: RecordBatch): Buffer {
    // The payload is masked in place, because a second copy of a large value would take too much
    // memory, and nobody reads the batch after this.
    const payload = batch.payload()
    const cursor = new RecordCursor(payload, batch.count, batch)
    while (cursor.next()) {
      const parts = [cursor.key(), cursor.value()]
      for (const { key, value } of cursor.headers()) parts.push(key, value)
      for (const part of parts) if (part !== null) this.mask(part)
    }
    return rewriteBatch(batch, payload)
  }

  /** Redacts an uncompressed message of magic 0 or 1. */
  #message({ buffer, magic }: Batch): Buffer {
    const bytes = Buffer.from(buffer)
    let at = magic === 0 ? LEGACY_HEADER_V0_BYTES : LEGACY_HEADER_V1_BYTES
    for (let part = 0; part < 2 && at + INT32_BYTES <= bytes.length; part++) {
      const length = Math.max(0, bytes.readInt32BE(at))
      at += INT32_BYTES
      this.mask(bytes.subarray(at, at + length))
      at += length
    }
    bytes.writeUInt32BE(crc32(bytes.subarray(LEGACY_CRC_FROM)), LEGACY_CRC_POSITION)
    return bytes
  }

  /**
   * Returns a copy of damaged bytes in which all are masked, except zeros and the batch header if
   * there is one. The checksum stays wrong.
   */
  damaged(bytes: Buffer, hasHeader: boolean): Buffer {
    const masked = Buffer.from(bytes)
    for (let i = hasHeader ? RECORD_BATCH_OVERHEAD : 0; i < masked.length; i++) {
      if (masked[i] !== 0) masked[i] = A
    }
    return masked
  }
}

const A = 0x61
const LETTERS = 26
