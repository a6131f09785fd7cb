/** What the first bytes of a file say. The engine asks this too, so it loads no package. */

/** Whether these first bytes of a file are those of gzip. */
export function isGzip(bytes: Uint8Array): boolean {
  return bytes[0] === 0x1f && bytes[1] === 0x8b && bytes[2] === 0x08
}

/** What to say of a file that Kafka reads too, if it begins with a byte order mark. Kafka takes the mark for text. */
export function byteOrderMarkProblem(bytes: Uint8Array): string | undefined {
  const start = Buffer.from(bytes.subarray(0, 3)).toString('hex')
  if (!/^(?:efbbbf|fffe|feff)/.test(start)) return undefined
  return `the file begins with the byte order mark (BOM) of ${start === 'efbbbf' ? 'UTF-8' : 'UTF-16'}, which Kafka reads as text; save it as UTF-8 without a BOM`
}
