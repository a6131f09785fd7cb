/**
 * Judges from its name and first bytes whether a file may contain records of a log. It is used for
 * the files that lie in a named directory but are not read, such as renamed or compressed segments
 * and archives, so that the user can be warned (sources/locate/skipped/skipped-entries.ts).
 */
import { basename } from 'node:path'
import { constants, gunzipSync, inflateRawSync } from 'node:zlib'
import { closeAfter } from '../../../base/close-after.ts'
import { throwIfMachineFailure } from '../../../base/machine-failure.ts'
import { isGzip } from '../../../base/bytes/signatures.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2 } from '../../../records/layout.ts'
import type { FileSystem, OpenFile } from '../../../storage/index.ts'
import { isArchive } from '../../objects/archive-magic.ts'
import { bytesOf } from '../../objects/bytes.ts'
import { ReadOnlyFile } from '../../objects/read-only-mount.ts'
import { countIntactBatches, findFirstBatchSize } from '../../scan/first-batches.ts'
import {
  looksLikeText,
  OTHER_ARCHIVE,
  packerOf,
  splitKafkaFileName,
  walkFromAnyOffset,
} from '../files/file-kind.ts'

/**
 * The way in which a file may contain records. An `archive` is a tar or zip file in which a segment
 * was found.
 */
export type LogLikeness =
  /**
   * A segment, possibly gzipped. `head` is its first bytes and `size` is its length in bytes, both
   * after decompression.
   */
  | {
      readonly kind: 'segment'
      readonly head: Buffer
      readonly size: number
      readonly isGzipped: boolean
      /** The base offset of the first batch that was found, or undefined if none was found. */
      readonly firstOffset: bigint | undefined
    }
  | { readonly kind: 'archive' }
  /**
   * A file in a compressed format that kafkats does not read. `packer` names the program that
   * decompresses it, if that is known.
   */
  | { readonly kind: 'packed'; readonly packer: string | undefined }
  /**
   * An archive that is too large to search completely, and has no segment in the part that was
   * searched.
   */
  | { readonly kind: 'large-archive' }

const HEAD_BYTES = 16 * 1024
const ARCHIVE_HEAD_BYTES = 4 * 1024 * 1024
/**
 * The number of bytes that are searched for a batch. It is enough for a damaged batch and two more,
 * at Kafka's default limit of 1 MiB each.
 */
const SEARCHED_BYTES = 4 * 1024 * 1024
const MAX_INFLATED_BYTES = 32 * 1024 * 1024
const TAR_BLOCK_BYTES = 512
const TAR_NAME_BYTES = 100
const ZIP_ENTRY = Buffer.from('504b0304', 'hex')
const ZIP_ENTRY_BYTES = 30
const ZIP_DEFLATED = 8

/**
 * Classifies a file. Returns undefined for an empty segment, and for a file that does not look as
 * if it had records. Throws StorageIoError.
 * @param options.name the name of the file, or of the symbolic link to it
 */
export function findLikeness(
  fs: FileSystem,
  path: string,
  { name, isInPartition }: { readonly name: string; readonly isInPartition: boolean },
): LogLikeness | undefined {
  return closeAfter(fs.open(path, 'read'), (file) => {
    const stored = bytesAt(file, 0, HEAD_BYTES)
    const head = decompressed(stored)
    const packer = packerOf(head)
    // A broker's compressed server.log looks like a compressed segment, but is neither in a
    // partition directory nor named by a number.
    const mayBeSegment =
      splitKafkaFileName(name).suffix === '.log' && (isInPartition || /^\d+[. ]/.test(name))
    if (
      OTHER_ARCHIVE.test(name) ||
      (packer !== undefined && (mayBeSegment || isNamedLikeSegment(name)))
    )
      return { kind: 'packed', packer }
    if (isArchive(head)) return likenessOfArchive(file, head)
    const mayBeDamaged = isInPartition && (splitKafkaFileName(name).suffix ?? '.log') === '.log'
    const found = mayBeDamaged
      ? findFirstOffset((length) => decompressed(bytesAt(file, 0, length)))
      : undefined
    // A gzip file whose beginning is damaged decompresses to nothing, so its stored bytes are
    // judged instead.
    if (
      found === undefined &&
      !isSegment(name, head.length === 0 && isDamagedGzip(stored) ? stored : head)
    )
      return undefined
    const firstOffset = findFirstBatchSize(head) === undefined ? found : head.readBigInt64BE()
    const isGzipped = isGzip(stored)
    // The last four bytes of a gzip file give the size of the uncompressed data.
    const size = isGzipped ? bytesAt(file, file.size() - 4, 4).readUInt32LE() : file.size()
    return { kind: 'segment', head, size, isGzipped, firstOffset }
  })
}

/**
 * Returns the base offset of the first batch that can be found in a file whose beginning may be
 * damaged. Returns undefined if the file is not a segment.
 * @param peek returns the first bytes of the file, decompressed
 */
export function findFirstOffset(peek: (length: number) => Buffer): bigint | undefined {
  const head = peek(HEAD_BYTES)
  if (looksLikeText(head) || isArchive(head)) return undefined
  if (findFirstBatchSize(head) !== undefined && head[MAGIC_POSITION] === MAGIC_VALUE_V2)
    return head.readBigInt64BE()
  const bytes = peek(SEARCHED_BYTES)
  using walk = walkFromAnyOffset(new ReadOnlyFile('', bytesOf(bytes)), 'checked')
  // A heap dump or a network capture also contains batches, but with other bytes between them. A
  // batch therefore counts only if it is at the start, or if another batch or the end follows it.
  let offset: bigint | undefined
  for (let event; (event = walk.next()) !== undefined;) {
    if (event.kind === 'batch' && offset !== undefined) break
    offset = event.kind === 'batch' ? bytes.readBigInt64BE(event.position) : undefined
    if (event.position === 0 && offset !== undefined) break
  }
  return offset
}

/** Whether a name shows a segment, which may be renamed or packed. */
export function isNamedLikeSegment(name: string): boolean {
  return /^\d{20}/.test(name) && splitKafkaFileName(name).suffix === '.log'
}

/**
 * Returns the base offset of the last batch that begins in the first 4 MiB of a segment, which may
 * be gzipped. Returns undefined if there is no batch. Throws StorageIoError.
 */
export function findLastBase(fs: FileSystem, path: string): bigint | undefined {
  return closeAfter(fs.open(path, 'read'), (file) => {
    const bytes = decompressed(bytesAt(file, 0, ARCHIVE_HEAD_BYTES))
    let last: bigint | undefined
    for (
      let at = 0, size;
      (size = findFirstBatchSize(bytes.subarray(at))) !== undefined;
      at += size
    )
      last = bytes.readBigInt64BE(at)
    return last
  })
}

function isSegment(name: string, head: Buffer): boolean {
  const { suffix } = splitKafkaFileName(name)
  if ((suffix ?? '.log') !== '.log') return false
  const size = findFirstBatchSize(head)
  // A text export of a segment may be named after the segment, so text does not count.
  if (size === undefined) return isNamedLikeSegment(name) && head.length > 0 && !looksLikeText(head)
  if (suffix === '.log') return true
  return size > head.length
    ? head[MAGIC_POSITION] === MAGIC_VALUE_V2
    : countIntactBatches(head.subarray(0, size)) > 0
}

function likenessOfArchive(file: OpenFile, head: Buffer): LogLikeness | undefined {
  const isZip = head.subarray(0, ZIP_ENTRY.length).equals(ZIP_ENTRY)
  const holdsSegment = isZip ? zipHoldsSegment : tarHoldsSegment
  if (holdsSegment(head)) return { kind: 'archive' }
  const stored = bytesAt(file, 0, ARCHIVE_HEAD_BYTES)
  const more = decompressed(stored)
  if (holdsSegment(more)) return { kind: 'archive' }
  const isWhole = file.size() === stored.length && (!isGzip(stored) || isWholeGzip(stored, more))
  return isWhole ? undefined : { kind: 'large-archive' }
}

/**
 * Scans the headers of a tar file for a segment. The archive libraries are not used, because every
 * command runs this check and would have to load them.
 */
function tarHoldsSegment(bytes: Buffer): boolean {
  for (let at = 0; at + TAR_BLOCK_BYTES <= bytes.length; at += TAR_BLOCK_BYTES) {
    if (!isArchive(bytes.subarray(at, at + TAR_BLOCK_BYTES))) continue
    const [name = ''] = bytes.toString('latin1', at, at + TAR_NAME_BYTES).split('\0')
    const start = at + TAR_BLOCK_BYTES
    if (isSegmentEntry(name, bytes.subarray(start, start + HEAD_BYTES))) return true
  }
  return false
}

function zipHoldsSegment(bytes: Buffer): boolean {
  for (let at = 0; at >= 0 && at + ZIP_ENTRY_BYTES <= bytes.length;) {
    const nameEnd = at + ZIP_ENTRY_BYTES + bytes.readUInt16LE(at + 26)
    const start = nameEnd + bytes.readUInt16LE(at + 28)
    const stored = bytes.subarray(start, start + HEAD_BYTES)
    const isDeflated = bytes.readUInt16LE(at + 8) === ZIP_DEFLATED
    const name = bytes.toString('latin1', at + ZIP_ENTRY_BYTES, nameEnd)
    if (isSegmentEntry(name, isDeflated ? inflated(stored, inflateRawSync) : stored)) return true
    at = bytes.indexOf(ZIP_ENTRY, start)
  }
  return false
}

function isSegmentEntry(path: string, head: Buffer): boolean {
  const name = basename(path)
  return isNamedLikeSegment(name) || isSegment(name, decompressed(head))
}

/**
 * Decompresses as much as possible of the first bytes of a gzip file. The bytes of any other file
 * are returned unchanged.
 */
function decompressed(stored: Buffer): Buffer {
  return isGzip(stored) ? inflated(stored, gunzipSync) : stored
}

/**
 * Inflates as long a prefix as it can. node:zlib returns nothing if it meets damage or the output
 * limit, so the input is halved until the call succeeds.
 */
function inflated(stored: Buffer, inflate: typeof gunzipSync): Buffer {
  const options = { finishFlush: constants.Z_SYNC_FLUSH, maxOutputLength: MAX_INFLATED_BYTES }
  for (let length = stored.length; length > 0; length >>= 1) {
    try {
      return inflate(stored.subarray(0, length), options)
    } catch (error) {
      throwIfMachineFailure(error)
    }
  }
  return Buffer.alloc(0)
}

function isWholeGzip(stored: Buffer, data: Buffer): boolean {
  return stored.readUInt32LE(stored.length - 4) === data.length
}

function isDamagedGzip(stored: Buffer): boolean {
  return isGzip(stored) && stored.length > 4 && !isWholeGzip(stored, Buffer.alloc(0))
}

function bytesAt(file: OpenFile, position: number, length: number): Buffer {
  const bytes = zeroedBuffer(Math.min(length, file.size()))
  return bytes.subarray(0, file.read(bytes, 0, bytes.length, Math.max(0, position)))
}
