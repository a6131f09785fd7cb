import { join } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { countUpTo } from '../../../base/collections/binary-search.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import { LOG_OVERHEAD_BYTES, RECORD_BATCH_OVERHEAD } from '../../../records/layout.ts'
import { offsetOfFileName } from '../../../storage/index.ts'
import { uncheckedHeaders } from '../../scan/unchecked-headers.ts'
import type { LogLikeness } from './log-likeness.ts'
import type { PartitionPath } from '../resolve-path.ts'

/**
 * Whether a renamed or compressed file in a partition directory is only a spare copy, with no
 * records that the partition lacks. That is assumed if a segment has the same header as the file's
 * first batch, and at least as many bytes from there on. A file that cannot be decompressed is
 * judged only by its name. Throws StorageIoError.
 */
export function isCopyOfSegment(
  { fs, dir, logNames }: PartitionPath,
  name: string,
  likeness: LogLikeness,
): boolean {
  const sizeOf = (log: string): number => fs.stat(join(dir, log))?.size ?? 0
  if (likeness.kind !== 'segment') {
    const log = name.slice(0, name.indexOf('.log') + '.log'.length)
    return logNames.includes(log) && sizeOf(log) > 0
  }
  const { head, size } = likeness
  if (head.length < LOG_OVERHEAD_BYTES) return false
  const offset = head.readBigInt64BE()
  const bases = logNames.map((each) => offsetOfFileName(each) ?? 0n)
  const log = logNames[countUpTo(bases, offset) - 1]
  if (log === undefined) return false
  let position = 0
  for (const batch of uncheckedHeaders(fs, join(dir, log))) {
    if (batch.lastOffset >= offset) break
    position += batch.sizeInBytes
  }
  if (position + size > sizeOf(log)) return false
  const header = zeroedBuffer(Math.min(head.length, RECORD_BATCH_OVERHEAD))
  closeAfter(fs.open(join(dir, log), 'read'), (file) =>
    file.read(header, 0, header.length, position),
  )
  return header.equals(head.subarray(0, header.length))
}
