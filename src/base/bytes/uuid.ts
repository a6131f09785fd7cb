import { randomBytes } from 'node:crypto'
import { asBuffer } from './views.ts'

/**
 * Kafka's text form of a UUID: 16 bytes in base64url without padding, 22 characters. That text is how kafkats
 * holds topic, directory and cluster ids.
 *
 * Kafka: common/Uuid.java
 */
export const UUID_BYTES = 16

/** The text form of the all-zero UUID, which stands for "no id". */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'
const ONE_UUID = 'AAAAAAAAAAAAAAAAAAAAAQ'
/** The number of directory ids, from 0 upwards, that Kafka reserves. */
const RESERVED_IDS = 100n

/**
 * Returns the 16 bytes of an id in Kafka's text form, with or without padding, or undefined for any
 * other text.
 */
export function parseUuid(text: string): Buffer | undefined {
  return /^[A-Za-z0-9_-]{22}(?:==)?$/.test(text) ? Buffer.from(text, 'base64url') : undefined
}

/**
 * Whether a directory id is one of the reserved values that stand for a state, such as
 * "unassigned". Kafka: common/DirectoryId.java
 */
export function isReservedUuid(id: Buffer): boolean {
  return id.readBigUInt64BE(0) === 0n && id.readBigInt64BE(8) < RESERVED_IDS
}

export function formatUuid(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64url')
}

/** A random (version 4) UUID; never a reserved one, nor one that a command line would take for an option. */
export function randomUuid(): string {
  for (;;) {
    const bytes = randomBytes(UUID_BYTES)
    bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6)
    bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8)
    const text = formatUuid(bytes)
    if (text !== ZERO_UUID && text !== ONE_UUID && !text.startsWith('-')) return text
  }
}

/**
 * Formats 16 bytes in the standard hexadecimal form with four hyphens, which is not Kafka's form.
 */
export function hyphenatedUuid(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5')
}
