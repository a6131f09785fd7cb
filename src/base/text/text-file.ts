import { closeSync, openSync, readSync } from 'node:fs'
import { InvalidArgumentError } from '../errors.ts'
import { CharsetError, Utf8Converter } from './charset.ts'

/**
 * The maximum size of a file that is read as a whole, such as a schema, settings, users or a
 * password.
 */
export const MAX_SMALL_FILE_BYTES = 16 * 1024 * 1024

const CHUNK_BYTES = 65_536

/**
 * Reads a small text file in UTF-8, or in UTF-16 with a byte order mark. All line ends are
 * converted to `\n`.
 *
 * Throws InvalidArgumentError for a file of over 16 MiB or in another charset, and the system's
 * error for one that cannot be read.
 */
export function readTextFile(path: string): string {
  return decodeTextFile(readSmallFile(path), path)
}

/** {@link readTextFile} for a file that has been read already, because a pipe can be read only once. */
export function decodeTextFile(bytes: Buffer, path: string): string {
  let text = ''
  try {
    for (const part of new Utf8Converter(bytes).push(bytes, true)) text += part.toString()
  } catch (error) {
    if (!(error instanceof CharsetError)) throw error
    const lineNumber = text.split('\n').length
    const refusal = new InvalidArgumentError(`${path}, line ${lineNumber}: ${error.message}`, {
      file: path,
      cause: error,
      hint: 'save the file as UTF-8',
    })
    throw Object.assign(refusal, { lineNumber })
  }
  return text.replace(/\r\n?/g, '\n')
}

/** The bytes of a file or a pipe. Throws InvalidArgumentError as soon as there are over 16 MiB. */
export function readSmallFile(path: string): Buffer {
  const fd = openSync(path, 'r')
  try {
    const chunks: Buffer[] = []
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
    for (let size = 0; size <= MAX_SMALL_FILE_BYTES;) {
      const count = readSync(fd, chunk)
      if (count === 0) return Buffer.concat(chunks)
      chunks.push(Buffer.from(chunk.subarray(0, count)))
      size += count
    }
  } catch (error) {
    // Unlike the error of an open, the error of a read does not name its file, so add the path.
    throw error instanceof Error ? Object.assign(error, { path }) : error
  } finally {
    closeSync(fd)
  }
  throw new InvalidArgumentError(`${path} has more than 16 MiB, the limit for such a file`, {
    file: path,
  })
}
