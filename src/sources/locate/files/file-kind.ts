/**
 * Identifies which of Kafka's files a renamed file or a stream is, from the remains of its name and
 * from its bytes. Throughout this file, `head` is the first bytes of the file.
 */
import { extname } from 'node:path'
import { MAX_INT32, MAX_INT64 } from '../../../base/bytes/limits.ts'
import { NotAPartitionError } from '../../../base/errors.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { isSnapshotHeader } from '../../../kafka/internal-topics/metadata/kraft-control.ts'
import { LOG_OVERHEAD_BYTES, RECORD_BATCH_OVERHEAD } from '../../../records/layout.ts'
import {
  ABORTED_TXN_BYTES,
  isZeroBytes,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LogWalk,
  type LogWalkOptions,
  mayBeBatch,
  META_PROPERTIES_NAME,
  OFFSET_INDEX_ENTRY_BYTES,
  type OpenFile,
  PARTITION_METADATA_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  SNAPSHOT_ENTRY_BYTES,
  SNAPSHOT_VERSION,
  TIME_INDEX_ENTRY_BYTES,
} from '../../../storage/index.ts'
import { FIXED_NAMES } from './dump-target.ts'

export const SEGMENT_SUFFIXES = ['.log', '.index', '.timeindex', '.txnindex'] as const
export type SegmentSuffix = (typeof SEGMENT_SUFFIXES)[number]
export type Suffix = SegmentSuffix | '.snapshot' | '.checkpoint'

/** The size of one entry in each kind of index. */
export const ENTRY_BYTES: Readonly<Partial<Record<Suffix, number>>> = {
  '.index': OFFSET_INDEX_ENTRY_BYTES,
  '.timeindex': TIME_INDEX_ENTRY_BYTES,
  '.txnindex': ABORTED_TXN_BYTES,
}

/** Matches a path up to the end of the name of an archive whose format kafkats does not read. */
export const OTHER_ARCHIVE = /^.*?\.(?:tar\.(?:xz|zst|bz2|lz4)|txz|tzst|tbz2?|7z|rar)(?=$|[/\\])/is

const LAST_SUFFIX = /^(.*)(\.(?:log|index|timeindex|txnindex|snapshot|checkpoint))(?![a-z])(.*)$/s
const SCANNED_BYTES = 64 * 1024
const ANY_OFFSET = { first: 0n, last: MAX_INT64 }

/**
 * The patterns that identify Kafka's text files by their contents, keyed by the file's name. The
 * four offset checkpoints have the same format, so one name stands for all of them.
 */
const TEXT_FILES: Readonly<Record<string, RegExp>> = {
  [LEADER_EPOCH_CHECKPOINT_NAME]: /^0\r?\n\d+\r?\n(?:\d+ \d+\r?\n|$)/,
  [REPLICATION_OFFSET_CHECKPOINT_NAME]: /^0\r?\n\d+\r?\n\S+ \d+ \d+\r?\n/,
  [PARTITION_METADATA_NAME]: /^version: 0\r?\ntopic_id: /,
  [META_PROPERTIES_NAME]: /^(?=[^]*cluster\.id=)(?:(?:#|(?:version|[a-z]+\.id)=).*\r?\n)+$/,
}

/** The magic bytes of compressed files in hex, keyed by the program that decompresses them. */
const PACKERS: Readonly<Record<string, string>> = {
  gzip: '1f8b08',
  zstd: '28b52ffd',
  xz: 'fd377a585a00',
  bzip2: '425a68',
  lz4: '04224d18',
}

/**
 * Splits a name around its last Kafka suffix, such as `a.log.bak` into `a`, `.log` and `.bak`. If
 * there is no such suffix, the stem is the name without its extension.
 */
export function splitKafkaFileName(name: string): {
  readonly stem: string
  readonly suffix: Suffix | undefined
  readonly rest: string
} {
  const [, stem = name.replace(/\.[^.]*$/, ''), suffix, rest = ''] = LAST_SUFFIX.exec(name) ?? []
  return { stem, suffix: suffix as Suffix | undefined, rest }
}

/**
 * Whether the bytes look like text. A segment never does, because every batch has a zero byte in
 * its header.
 */
export function looksLikeText(head: Buffer): boolean {
  return head.length > 0 && head.every((byte) => byte >= 0x07)
}

/**
 * Returns Kafka's name for a file whose name has no offset, such as `leader-epoch-checkpoint`,
 * judging by the present name or the contents. Returns undefined for any other file.
 */
export function findFixedName(name: string, head: Buffer): string | undefined {
  if (head.length > 0 && !looksLikeText(head)) return undefined
  const text = head.toString('latin1')
  return (
    FIXED_NAMES.find((each) => name.includes(each)) ??
    Object.keys(TEXT_FILES).find((each) => TEXT_FILES[each]?.test(text))
  )
}

/**
 * Returns the suffix that Kafka would give a file, or undefined if the file is not one of Kafka's.
 * A damaged file is assumed to be what its name says.
 */
export function findSuffix(name: string, file: OpenFile, head: Buffer): Suffix | undefined {
  const { stem, suffix } = splitKafkaFileName(name)
  if (packerOf(head) !== undefined) return undefined
  if (looksLikeText(head)) return /^\d{20}/.test(stem) ? suffix : undefined
  // An empty file can be judged only by its name.
  if (head.length === 0) return suffix ?? (['', '.gz'].includes(extname(name)) ? '.log' : undefined)
  if (suffix === '.log' || suffix === '.checkpoint') return suffix
  using walk = walkFromAnyOffset(file, 'checked')
  const first = walk.next()
  if (first?.kind === 'batch')
    return ifIntact(() => isSnapshotHeader(first.batch)) === true ? '.checkpoint' : '.log'
  if (suffix !== undefined) return suffix
  // Damage that is followed by an intact batch is the start of a damaged segment.
  if (first?.kind === 'unreadable' && first.next === 'batch') return '.log'
  // A file of only zeros is unknown. A shorter one may be a truncated batch at offset 0, which
  // begins with zeros up to the last byte of its length field.
  if (head.length >= LOG_OVERHEAD_BYTES && isOnlyZeros(file)) return undefined
  const isCutHeader = head.length < RECORD_BATCH_OVERHEAD && head[0] === 0
  const isLog =
    isZeroBytes(head) ||
    isCutHeader ||
    first?.kind === 'damaged' ||
    mayBeBatch(file, 0, MAX_INT32, ANY_OFFSET)
  return suffixOfEntries(head, file.size()) ?? (isLog ? '.log' : undefined)
}

function isOnlyZeros(file: OpenFile): boolean {
  const piece = Buffer.allocUnsafe(SCANNED_BYTES)
  for (let at = 0; at < file.size(); at += piece.length)
    if (!isZeroBytes(piece.subarray(0, file.read(piece, 0, piece.length, at)))) return false
  return true
}

/**
 * Starts a walk over the batches of a segment whose base offset is not known. The caller must close
 * it.
 */
export function walkFromAnyOffset(file: OpenFile, read: LogWalkOptions['read']): LogWalk {
  return new LogWalk(file, { read, bounds: () => ANY_OFFSET })
}

/**
 * Creates the error for a file for which {@link findSuffix} found no suffix. The message says what
 * the file is instead.
 */
export function foreignFileError(file: string, head: Buffer): NotAPartitionError {
  const packer = packerOf(head)
  if (packer !== undefined) {
    const hint = `unpack it with "${packer} -dc", and pipe that into this command with - as the path`
    return new NotAPartitionError(`${file} is compressed with ${packer}`, { file, hint })
  }
  if (head.length > 0 && isZeroBytes(head)) {
    return new NotAPartitionError(`${file} holds only zeros, which do not tell what it is`, {
      file,
      hint: "tar writes that if it finds none of its files, so check their names; an unused index or a preallocated segment can be read under Kafka's name",
    })
  }
  const what = looksLikeText(head)
    ? 'is not a segment: it is text'
    : 'is not a Kafka file: it holds no batch, index or snapshot'
  return new NotAPartitionError(`${file} ${what}`, {
    file,
    hint: 'a broker keeps its records below log.dirs, in files such as orders-0/00000000000000000000.log',
  })
}

/**
 * Returns the name of the program that decompresses a file with these first bytes, or undefined if
 * the file is not compressed.
 */
export function packerOf(head: Buffer): string | undefined {
  const hex = head.toString('hex', 0, 8)
  return Object.entries(PACKERS).find(([, magic]) => hex.startsWith(magic))?.[0]
}

const SNAPSHOT_HEADER_BYTES = 10
/**
 * The number of rising entries that identify an index whose size is not a multiple of the entry
 * size. With a fitting size, one entry is enough.
 */
const MIN_ENTRIES_IF_CUT = 3
/** The range of plausible timestamps in milliseconds, from 1973 to 2286. */
const TIMES = { first: 10n ** 11n, last: 10n ** 13n }

/**
 * Recognizes an index or a producer snapshot by its bytes. Indexes have no magic number, but the
 * fields of their entries increase strictly.
 */
function suffixOfEntries(head: Buffer, size: number): Suffix | undefined {
  const entriesRise = (
    entryBytes: number,
    fieldsOf: (entry: Buffer) => readonly (number | bigint)[],
  ): boolean => {
    const rows = entriesIn(head, entryBytes).map(fieldsOf)
    return (
      rows.length >= (size % entryBytes === 0 ? 1 : MIN_ENTRIES_IF_CUT) &&
      rows.every((row, at) => row.every((field, i) => field > (rows[at - 1]?.[i] ?? 0)))
    )
  }
  const timeOf = (entry: Buffer): bigint => {
    const time = entry.readBigInt64BE()
    return time >= TIMES.first && time <= TIMES.last ? time : 0n
  }
  // Gives the offset of the abort marker in an entry of a transaction index. An implausible entry
  // gives 0, like an implausible time above, which fails the test for rising fields.
  const markerOf = (entry: Buffer): bigint => {
    const [first, last] = [entry.readBigInt64BE(10), entry.readBigInt64BE(18)]
    return entry.readInt32BE() === 0 && first >= 0n && first <= last ? last : 0n
  }
  if (head[0] !== 0) return undefined
  if (entriesRise(TIME_INDEX_ENTRY_BYTES, (entry) => [timeOf(entry)])) return '.timeindex'
  if (entriesRise(OFFSET_INDEX_ENTRY_BYTES, (entry) => [entry.readInt32BE(), entry.readInt32BE(4)]))
    return '.index'
  if (entriesRise(ABORTED_TXN_BYTES, (entry) => [markerOf(entry)])) return '.txnindex'
  return head[1] === SNAPSHOT_VERSION && size % SNAPSHOT_ENTRY_BYTES === SNAPSHOT_HEADER_BYTES
    ? '.snapshot'
    : undefined
}

/**
 * Returns the complete entries at the start of an index, up to the zeros that a broker has
 * preallocated.
 */
export function entriesIn(head: Buffer, entryBytes: number): Buffer[] {
  const entries: Buffer[] = []
  for (let at = 0; at + entryBytes <= head.length; at += entryBytes) {
    const entry = head.subarray(at, at + entryBytes)
    if (isZeroBytes(entry)) break
    entries.push(entry)
  }
  return entries
}
