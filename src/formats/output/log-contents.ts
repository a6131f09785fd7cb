/** Tells from its first bytes whether a file holds a part of a log or an earlier output. */
import { closeSync, openSync, readSync } from 'node:fs'
import { basename } from 'node:path'
import { constants, gunzipSync } from 'node:zlib'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { findEntry, ifReachable } from '../../base/platform/file-identity.ts'
import { isGzip } from '../../base/bytes/signatures.ts'
import { findSuffix, isText, splitName } from '../../sources/locate/file-kind.ts'
import { isArchive } from '../../sources/objects/archive-magic.ts'
import { ReadOnlyFile } from '../../sources/objects/read-only-mount.ts'
import { isZeroBytes } from '../../storage/index.ts'

const HEAD_BYTES = 64 * 1024
const OUTPUT_HEAD_BYTES = 64
const PARQUET_MAGIC = 'PAR1'
/** Tar and zip put the name before each entry. This matches Kafka's and Redpanda's numbered files. */
const ARCHIVED_NAME = /\d{20}[.-]|\d-v1\.log/

/** Whether a file is a renamed or gzipped one of Kafka's, or an archive of logs. A link is not followed. */
export function hasLogContents(path: string): boolean {
  const head = inflated(headOf(path, HEAD_BYTES))
  if (head === undefined || head.length === 0 || isOutputHead(head)) return false
  if (isArchive(head)) return ARCHIVED_NAME.test(head.toString('latin1'))
  const name = basename(path).toLowerCase()
  // A power failure can leave an output full of zeros, and another hard link keeps the bytes.
  const isDispensable = isZeroBytes(head) || findEntry(path)?.nlink !== 1n
  if (isDispensable && splitName(name).suffix === undefined) return false
  const file = new ReadOnlyFile(path, {
    size: head.length,
    copy: (target, position) => void head.copy(target, 0, position),
  })
  // The readers believe a name such as `a.log.csv`, but an export may have control characters after its first byte.
  return findSuffix(head[0] === 0 ? name : '', file, head) !== undefined
}

/** Whether a file begins as text or Parquet does. */
export function beginsLikeOutput(path: string): boolean {
  const head = headOf(path, OUTPUT_HEAD_BYTES)
  return head !== undefined && isOutputHead(head)
}

function isOutputHead(head: Buffer): boolean {
  return isText(head) || head.toString('latin1', 0, PARQUET_MAGIC.length) === PARQUET_MAGIC
}

function inflated(head: Buffer | undefined): Buffer | undefined {
  if (head === undefined || !isGzip(head)) return head
  try {
    return gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH }).subarray(0, HEAD_BYTES)
  } catch {
    // A damaged export must stay replaceable.
    return undefined
  }
}

/** The first bytes of a regular file. */
function headOf(path: string, length: number): Buffer | undefined {
  const fd = findEntry(path)?.isFile() === true ? ifReachable(() => openSync(path, 'r')) : undefined
  if (fd === undefined) return undefined
  try {
    const head = zeroedBuffer(length)
    return head.subarray(0, readSync(fd, head))
  } finally {
    closeSync(fd)
  }
}
