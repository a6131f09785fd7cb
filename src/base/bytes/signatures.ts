/**
 * Recognizes gzip and byte order marks by the first bytes of a file. The engine uses these checks
 * too, so this file must not load any package.
 */

export const GZIP_MAGIC = [0x1f, 0x8b, 0x08] as const

/** Whether these first bytes of a file are those of gzip. */
export function isGzip(bytes: Uint8Array): boolean {
  return GZIP_MAGIC.every((byte, at) => bytes[at] === byte)
}

/**
 * Returns an error message if `bytes` begin with a byte order mark, and otherwise undefined. Use it
 * for files that Kafka reads too, because Kafka takes the mark for text.
 */
export function byteOrderMarkProblem(bytes: Uint8Array): string | undefined {
  const start = Buffer.from(bytes.subarray(0, 3)).toString('hex')
  if (!/^(?:efbbbf|fffe|feff)/.test(start)) return undefined
  return `the file begins with the byte order mark (BOM) of ${start === 'efbbbf' ? 'UTF-8' : 'UTF-16'}, which Kafka reads as text; save it as UTF-8 without a BOM`
}
