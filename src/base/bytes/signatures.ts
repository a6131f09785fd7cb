/** What the first bytes of a file say. The engine asks this too, so it loads no package. */

export const GZIP_MAGIC = [0x1f, 0x8b, 0x08] as const

/** Whether these first bytes of a file are those of gzip. */
export function isGzip(bytes: Uint8Array): boolean {
  return GZIP_MAGIC.every((byte, at) => bytes[at] === byte)
}

/** What to say of a file that Kafka reads too, if it begins with a byte order mark. Kafka takes the mark for text. */
export function byteOrderMarkProblem(bytes: Uint8Array): string | undefined {
  const start = Buffer.from(bytes.subarray(0, 3)).toString('hex')
  if (!/^(?:efbbbf|fffe|feff)/.test(start)) return undefined
  return `the file begins with the byte order mark (BOM) of ${start === 'efbbbf' ? 'UTF-8' : 'UTF-16'}, which Kafka reads as text; save it as UTF-8 without a BOM`
}
