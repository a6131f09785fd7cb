/** Tells from its name and its first bytes whether a file that nobody has named holds a part of a log. */
import { basename } from 'node:path'
import { constants, gunzipSync, inflateRawSync } from 'node:zlib'
import { closeAfter } from '../../base/close-after.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { isGzip } from '../../base/bytes/signatures.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2 } from '../../records/layout.ts'
import type { FileSystem, OpenFile } from '../../storage/index.ts'
import { isArchive } from '../objects/archive-magic.ts'
import { bytesOf } from '../objects/bytes.ts'
import { ReadOnlyFile } from '../objects/read-only-mount.ts'
import { countIntactBatches, findFirstBatchSize } from '../scan/first-batches.ts'
import { isText, OTHER_ARCHIVE, packerOf, splitName, walkFromAnyOffset } from './file-kind.ts'

export type Likeness =
  /** `head` has its first bytes, and `size` counts all, both decompressed. */
  | {
      readonly kind: 'segment'
      readonly head: Buffer
      readonly size: number
      readonly isGzipped: boolean
      /** The offset of the first batch that was found. */
      readonly firstOffset: bigint | undefined
    }
  | { readonly kind: 'archive' }
  /** Only another program shows what it holds. */
  | { readonly kind: 'packed'; readonly packer: string | undefined }
  /** An archive that is too large to search, and that begins with other files. */
  | { readonly kind: 'large-archive' }

const HEAD_BYTES = 16 * 1024
const ARCHIVE_HEAD_BYTES = 4 * 1024 * 1024
/** Room for a damaged batch and two more, at Kafka's default limit of 1 MiB each. */
const SEARCHED_BYTES = 4 * 1024 * 1024
const MAX_INFLATED_BYTES = 32 * 1024 * 1024
const TAR_BLOCK_BYTES = 512
const TAR_NAME_BYTES = 100
const ZIP_ENTRY = Buffer.from('504b0304', 'hex')
const ZIP_ENTRY_BYTES = 30
const ZIP_DEFLATED = 8

/**
 * Undefined for any other file, and for an empty segment. Throws StorageIoError.
 * @param options.name that of the file, or of the link to it
 */
export function findLikeness(
  fs: FileSystem,
  path: string,
  { name, isInPartition }: { readonly name: string; readonly isInPartition: boolean },
): Likeness | undefined {
  return closeAfter(fs.open(path, 'read'), (file) => {
    const stored = bytesAt(file, 0, HEAD_BYTES)
    const head = decompressed(stored)
    const packer = packerOf(head)
    // A broker's packed server.log looks the same, but lies in no partition.
    const mayBeSegment =
      splitName(name).suffix === '.log' && (isInPartition || /^\d+[. ]/.test(name))
    if (
      OTHER_ARCHIVE.test(name) ||
      (packer !== undefined && (mayBeSegment || isNamedLikeSegment(name)))
    )
      return { kind: 'packed', packer }
    if (isArchive(head)) return likenessOfArchive(file, head)
    const mayBeDamaged = isInPartition && (splitName(name).suffix ?? '.log') === '.log'
    const found = mayBeDamaged
      ? findFirstOffset((length) => decompressed(bytesAt(file, 0, length)))
      : undefined
    // Nothing can be decompressed of a file whose beginning is damaged.
    if (
      found === undefined &&
      !isSegment(name, head.length === 0 && isDamagedGzip(stored) ? stored : head)
    )
      return undefined
    const firstOffset = findFirstBatchSize(head) === undefined ? found : head.readBigInt64BE()
    const isGzipped = isGzip(stored)
    // gzip ends with the size of its data.
    const size = isGzipped ? bytesAt(file, file.size() - 4, 4).readUInt32LE() : file.size()
    return { kind: 'segment', head, size, isGzipped, firstOffset }
  })
}

/**
 * The offset of the first batch that can be found in a file, whose beginning may be damaged. Undefined for a file that is no segment.
 * @param peek gives the first bytes of the file, decompressed
 */
export function findFirstOffset(peek: (length: number) => Buffer): bigint | undefined {
  const head = peek(HEAD_BYTES)
  if (isText(head) || isArchive(head)) return undefined
  if (findFirstBatchSize(head) !== undefined && head[MAGIC_POSITION] === MAGIC_VALUE_V2)
    return head.readBigInt64BE()
  const bytes = peek(SEARCHED_BYTES)
  using walk = walkFromAnyOffset(new ReadOnlyFile('', bytesOf(bytes)), 'checked')
  // A heap dump or a capture of the network also has batches, but other bytes lie between those.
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
  return /^\d{20}/.test(name) && splitName(name).suffix === '.log'
}

/** The base offset of the last batch that begins in the first megabytes of a segment, which may be gzipped. Throws StorageIoError. */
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
  const { suffix } = splitName(name)
  if ((suffix ?? '.log') !== '.log') return false
  const size = findFirstBatchSize(head)
  // The export of a segment may be named after it.
  if (size === undefined) return isNamedLikeSegment(name) && head.length > 0 && !isText(head)
  if (suffix === '.log') return true
  return size > head.length
    ? head[MAGIC_POSITION] === MAGIC_VALUE_V2
    : countIntactBatches(head.subarray(0, size)) > 0
}

function likenessOfArchive(file: OpenFile, head: Buffer): Likeness | undefined {
  const isZip = head.subarray(0, ZIP_ENTRY.length).equals(ZIP_ENTRY)
  const holdsSegment = isZip ? zipHoldsSegment : tarHoldsSegment
  if (holdsSegment(head)) return { kind: 'archive' }
  const stored = bytesAt(file, 0, ARCHIVE_HEAD_BYTES)
  const more = decompressed(stored)
  if (holdsSegment(more)) return { kind: 'archive' }
  const isWhole = file.size() === stored.length && (!isGzip(stored) || isWholeGzip(stored, more))
  return isWhole ? undefined : { kind: 'large-archive' }
}

/** The libraries that list archives are not loaded for this, because every command asks. */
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

/** The first bytes of a file, decompressed as far as they can be if it is gzipped. */
function decompressed(stored: Buffer): Buffer {
  return isGzip(stored) ? inflated(stored, gunzipSync) : stored
}

/** node:zlib returns nothing if it meets damage or the limit, so a shorter beginning is tried. */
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
