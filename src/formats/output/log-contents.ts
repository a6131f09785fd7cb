/**
 * Decides from its first bytes whether a file holds data of a log, which an output must never
 * overwrite, or looks like an earlier output.
 */
import { closeSync, openSync, readSync } from 'node:fs'
import { basename } from 'node:path'
import { constants, gunzipSync } from 'node:zlib'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { findEntry, ifReachable } from '../../base/platform/file-identity.ts'
import { isGzip } from '../../base/bytes/signatures.ts'
import {
  findSuffix,
  looksLikeText,
  splitKafkaFileName,
} from '../../sources/locate/files/file-kind.ts'
import { isArchive } from '../../sources/objects/archive-magic.ts'
import { ReadOnlyFile } from '../../sources/objects/read-only-mount.ts'
import { isZeroBytes } from '../../storage/index.ts'

const HEAD_BYTES = 64 * 1024
const OUTPUT_HEAD_BYTES = 64
const PARQUET_MAGIC = 'PAR1'
/**
 * Matches the names of Kafka's and Redpanda's numbered files in an archive. Tar and zip put the
 * name before each entry.
 */
const ARCHIVED_NAME = /\d{20}[.-]|\d-v1\.log/

/**
 * Whether a file is a renamed or gzipped file of a log, or an archive of logs. A symbolic link is
 * not followed.
 */
export function hasLogContents(path: string): boolean {
  const head = inflated(headOf(path, HEAD_BYTES))
  if (head === undefined || head.length === 0 || isOutputHead(head)) return false
  if (isArchive(head)) return ARCHIVED_NAME.test(head.toString('latin1'))
  const name = basename(path).toLowerCase()
  // Two kinds of files may be replaced unless they have a suffix of Kafka's: one that is all zeros,
  // as an output can be after a power failure, and one whose bytes another hard link keeps.
  const isDispensable = isZeroBytes(head) || findEntry(path)?.nlink !== 1n
  if (isDispensable && splitKafkaFileName(name).suffix === undefined) return false
  const file = new ReadOnlyFile(path, {
    size: head.length,
    copy: (target, position) => void head.copy(target, 0, position),
  })
  // The name is considered only if the first byte is zero. The readers trust a name such as
  // `a.log.csv`, but that may be an export with control characters after its first byte.
  return findSuffix(head[0] === 0 ? name : '', file, head) !== undefined
}

/** Whether a file begins as text or Parquet does. */
export function beginsLikeOutput(path: string): boolean {
  const head = headOf(path, OUTPUT_HEAD_BYTES)
  return head !== undefined && isOutputHead(head)
}

function isOutputHead(head: Buffer): boolean {
  return looksLikeText(head) || head.toString('latin1', 0, PARQUET_MAGIC.length) === PARQUET_MAGIC
}

function inflated(head: Buffer | undefined): Buffer | undefined {
  if (head === undefined || !isGzip(head)) return head
  try {
    return gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH }).subarray(0, HEAD_BYTES)
  } catch {
    // A damaged gzip file counts as no log, so that a damaged export can be replaced.
    return undefined
  }
}

/**
 * Returns up to `length` bytes from the start of a regular file, or undefined if there is no such
 * file or it cannot be opened.
 */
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
