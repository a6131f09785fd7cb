import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { keepsLatestValues } from '../../../../src/operations/recover/refill/latest-values.ts'
import { LogCopy } from '../../../../src/operations/recover/refill/log-copy.ts'
import { BatchBuilder } from '../../../../src/records/batch-builder.ts'
import { diskFileSystem, logFileName } from '../../../../src/storage/index.ts'
import { temporaryDir } from '../../../support/dirs/temporary.ts'

/** Each letter is the key at its offset, a capital one is a tombstone, and a dot has no record. */
function logOf(letters: string): LogCopy {
  const dir = temporaryDir()
  const batches = Array.from(letters.matchAll(/\w/g), ({ 0: letter, index }) => {
    const key = letter.toLowerCase()
    const builder = new BatchBuilder({})
    builder.append(0n, { key: Buffer.from(key), value: key === letter ? Buffer.from('v') : null })
    const bytes = Buffer.from(builder.build() ?? [])
    bytes.writeBigInt64BE(BigInt(index))
    return bytes
  })
  writeFileSync(join(dir, logFileName(0n)), Buffer.concat(batches))
  return new LogCopy(diskFileSystem, { dir, displayPath: dir })
}

test.each([
  ['values that were replaced are gone', 'ab..bc', 'a..dbc', 0n, true],
  ['the source has dropped the tombstone of an earlier value', 'ab..bc', '...dbc', 0n, false],
  ['the log has dropped the tombstone of a value in the hole', 'ab...c', 'abdeDc', 5n, false],
  ['that tombstone is about to be dropped', 'ab..Dc', 'abdeDc', 5n, false],
  ['the cleaner has yet to see that tombstone', 'ab..Dc', 'abdeDc', 2n, true],
])('%s', (_, own, its, cleanedTo, expected) => {
  const splice = {
    log: logOf(own),
    other: logOf(its),
    holes: [{ from: 2n, to: 4n }],
    endOffset: 6n,
    cleanedTo,
  }
  expect(keepsLatestValues(splice)).toBe(expected)
  expect(keepsLatestValues(splice, 1)).toBe(expected)
})
