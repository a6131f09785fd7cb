import { createHash } from 'node:crypto'
import { InvalidInputError } from '../../base/errors.ts'
import { CharsetError } from '../../base/text/charset.ts'
import { Input } from '../../formats/input/input.ts'
import { inMebibytes } from '../../formats/input/limits.ts'
import { asUtf8 } from '../../formats/input/text-reader.ts'

/**
 * The limits on how much of a payload file is used. Its values stay in memory, so that reading them
 * is not measured.
 */
const MAX_BYTES = 64 * 1024 * 1024
const MAX_LINES = 100_000

/** The user's own record values for `bench write --payload-file`. */
export interface Payload {
  /** The values, in the order of the file. There is at least one, and none is empty. */
  readonly values: readonly Buffer[]
  readonly meanBytes: number
  /**
   * A hash that is the same for the same values, whatever the file's name, charset and line ends.
   * `bench --compare` recognizes the input by it.
   */
  readonly digest: string
}

/**
 * Reads a payload file, in which each line that is not empty is a value. Of a large file or an
 * endless pipe it reads only the beginning. Throws InvalidInputError for a file that is not text or
 * has no value.
 *
 * @param path the file, or `-` for stdin
 */
export async function readPayload(path: string, onNote: (text: string) => void): Promise<Payload> {
  const input = Input.open(path)
  const { name } = input
  const text = await startOfText(input).finally(() => input.close())
  if (text.includes(0)) throw unusable(`${name} is not text, because it has NUL bytes`)
  const values: Buffer[] = []
  const hash = createHash('sha256')
  let bytes = 0
  let isTruncated = text.length > MAX_BYTES
  // The text is searched as ISO 8859-1, in which the index of a character is that of its byte. The
  // pattern matches only the line ends, because one for a whole line can overflow V8's stack on a
  // long line.
  let next = 0
  for (const { index: end } of text.toString('latin1').matchAll(/[\r\n]|$/g)) {
    const value = text.subarray(next, end)
    next = end + 1
    if (value.length === 0) continue
    if (end > MAX_BYTES || values.length === MAX_LINES) {
      isTruncated = true
      break
    }
    values.push(value)
    hash.update(value).update('\n')
    bytes += value.length
  }
  if (values.length === 0) {
    throw unusable(
      isTruncated
        ? `${name} has no complete value in its first ${inMebibytes(MAX_BYTES)}`
        : `${name} is empty, or has only empty lines`,
    )
  }
  if (isTruncated) onNote(`${name} is large, so only its first ${values.length} values are used`)
  return { values, meanBytes: bytes / values.length, digest: hash.digest('hex').slice(0, 16) }
}

/** Reads the input as UTF-8, until it ends or has exceeded {@link MAX_BYTES}. */
async function startOfText(input: Input): Promise<Buffer> {
  const parts: Buffer[] = []
  let bytes = 0
  try {
    for await (const part of asUtf8(input, 'utf-8')) {
      parts.push(Buffer.from(part))
      if ((bytes += part.length) > MAX_BYTES) break
    }
    return Buffer.concat(parts)
  } catch (error) {
    throw error instanceof CharsetError ? unusable(`${input.name}: ${error.message}`) : error
  }
}

function unusable(message: string): InvalidInputError {
  return new InvalidInputError(message, {
    hint: '--payload-file takes text in UTF-8, with one value on each line',
  })
}
