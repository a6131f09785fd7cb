import { createReadStream, statSync } from 'node:fs'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { isStdin } from '../../formats/input/input.ts'
import { inMebibytes, MAX_LINE_BYTES } from '../../formats/input/limits.ts'
import type { RecordGroups } from '../../formats/input/record.ts'
import { TableFiller } from '../../formats/input/table-filler.ts'

/** A record without a key for each value. */
export async function* valueRecords(values: readonly Uint8Array[]): RecordGroups {
  yield await Promise.resolve(
    new TableFiller().rowsOf(values.map((value) => ({ key: null, value }))),
  )
}

/** All bytes of a file or of stdin. Unlike an `Input` it leaves gzip packed, because the file itself is the value. */
export async function readWholeValue(path: string | undefined): Promise<Buffer> {
  if (!isStdin(path) && statSync(path).isDirectory())
    throw new InvalidArgumentError(`${path} is a directory`, { hint: 'name a file in it' })
  const stream: AsyncIterable<Buffer> = isStdin(path) ? process.stdin : createReadStream(path)
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of stream) {
    size += chunk.length
    if (size > MAX_LINE_BYTES)
      throw new InvalidInputError(
        `the input is too large for one value, which may have ${inMebibytes(MAX_LINE_BYTES)}`,
      )
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
