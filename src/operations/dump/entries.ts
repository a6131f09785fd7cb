/**
 * Reads the entries of the files that hold no batches: indexes, producer snapshots, checkpoints and
 * property files. The commands `dump`, `dump-index` and `info` print them. A `DumpTarget` is the
 * file to read, with its kind and the base offset from its name.
 */
import { closeAfter } from '../../base/close-after.ts'
import {
  CorruptCheckpointError,
  CorruptIndexError,
  InvalidArgumentError,
} from '../../base/errors.ts'
import {
  ABORTED_TXN_BYTES,
  type AbortedTxn,
  type EpochEntry,
  type FileSystem,
  META_PROPERTIES_NAME,
  OFFSET_INDEX_ENTRY_BYTES,
  OffsetIndex,
  type OffsetPosition,
  parseInt32,
  parseInt64,
  parsePartitionDir,
  parseProperties,
  type ProducerSnapshotEntry,
  readCheckpoint,
  readOffsetCheckpoint,
  readPartitionMetadata,
  readSnapshotFile,
  TIME_INDEX_ENTRY_BYTES,
  TimeIndex,
  type TimestampOffset,
  TransactionIndex,
  usedSlots,
} from '../../storage/index.ts'
import type { DumpTarget } from '../../sources/locate/files/dump-target.ts'
import type { IndexUse } from '../../sources/locate/files/segment-index.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** One entry of an index, a producer snapshot, a checkpoint or a property file. */
export type DumpEntry =
  | ({ readonly kind: 'offset' } & OffsetPosition)
  | ({ readonly kind: 'time' } & TimestampOffset)
  | ({ readonly kind: 'txn' } & AbortedTxn)
  | ({ readonly kind: 'producer' } & ProducerSnapshotEntry)
  | ({ readonly kind: 'epoch' } & EpochEntry)
  | { readonly kind: 'topic'; readonly version: number; readonly topicId: string }
  | {
      readonly kind: 'checkpoint'
      readonly topic: string
      readonly partition: number
      readonly offset: bigint
    }
  /**
   * One property. Its value is a string in `meta.properties`, and any JSON value in the other
   * files.
   */
  | { readonly kind: 'property'; readonly name: string; readonly value: unknown }

const NO_SLOTS: IndexUse = { slots: 0, used: 0, oddBytes: 0 }

/**
 * Returns the base offset from an index file's name. Throws InvalidArgumentError if the name has
 * none, because the entries are relative to it.
 */
function baseOffsetOf(target: DumpTarget): bigint {
  if (target.baseOffset !== undefined) return target.baseOffset
  throw new InvalidArgumentError(`${target.name} does not begin with a base offset`, {
    file: target.path,
    hint: 'the offsets in an index are relative to the number in its file name, so restore the original name',
  })
}

/**
 * Counts the slots of a `.index`, `.timeindex` or `.txnindex` file, the slots that hold entries,
 * and the bytes after the last whole slot (`oddBytes`). All three are 0 for an absent file.
 */
export function indexUse(
  fs: FileSystem,
  path: string,
  kind: 'offset-index' | 'time-index' | 'txn-index',
): IndexUse {
  if (!fs.exists(path)) return NO_SLOTS
  return closeAfter(fs.open(path, 'read'), (file) => {
    const size = file.size()
    const entryBytes = ENTRY_BYTES[kind]
    const slots = Math.floor(size / entryBytes)
    const oddBytes = size - slots * entryBytes
    // Transaction indexes are not preallocated.
    if (kind === 'txn-index') return { slots, used: slots, oddBytes }
    const used = usedSlots(file, slots, entryBytes)
    // A time index with a single slot was trimmed to that size, so the slot is in use even if it is
    // all zeros (timestamp 0 at the base offset).
    return { slots, used: kind === 'time-index' && slots === 1 ? 1 : used, oddBytes }
  })
}

const ENTRY_BYTES = {
  'offset-index': OFFSET_INDEX_ENTRY_BYTES,
  'time-index': TIME_INDEX_ENTRY_BYTES,
  'txn-index': ABORTED_TXN_BYTES,
} as const

/** Reads the first `count` slots of an offset index. */
export function offsetEntries(
  fs: FileSystem,
  target: DumpTarget,
  count: number,
): Generator<OffsetPosition, void, void> {
  const options = { baseOffset: baseOffsetOf(target), writable: false }
  return firstEntries(OffsetIndex.open(fs, target.path, options), count)
}

/** Reads the first `count` slots of a time index. */
export function timeEntries(
  fs: FileSystem,
  target: DumpTarget,
  count: number,
): Generator<TimestampOffset, void, void> {
  const options = { baseOffset: baseOffsetOf(target), writable: false }
  return firstEntries(TimeIndex.open(fs, target.path, options), count)
}

/** Yields at most `count` entries, and then closes the index. */
function* firstEntries<E>(
  index: { readonly entries: number; entry(n: number): E; closeHandle(): void },
  count: number,
): Generator<E, void, void> {
  try {
    for (let n = 0; n < Math.min(count, index.entries); n++) yield index.entry(n)
  } finally {
    index.closeHandle()
  }
}

/**
 * Reads the entries of a transaction index. Throws UnsupportedVersionError for an entry of an
 * unknown version.
 */
export function* txnEntries(fs: FileSystem, target: DumpTarget): Generator<AbortedTxn, void, void> {
  const index = TransactionIndex.open(fs, target.path, {
    baseOffset: target.baseOffset ?? 0n,
    writable: false,
  })
  try {
    yield* index.abortedTxns()
  } finally {
    index.close()
  }
}

export interface EntryDumpOptions {
  /**
   * Whether to read a preallocated index as kafka-dump-log.sh does: always the first slot, and then
   * the slots before the next one that holds the base offset. Otherwise only the slots in use are
   * read.
   */
  readonly asKafka: boolean
  /** Whether to ignore bytes after the last whole entry, which are otherwise an error. */
  readonly allowOddBytes?: boolean
}

/**
 * Yields the entries of a file that holds no batches, in file order. It throws the errors of the
 * reader for that kind of file. If an index ends in a partial entry, it throws CorruptIndexError
 * after the last whole one.
 */
export function* dumpEntries(
  fs: FileSystem,
  target: DumpTarget,
  options: EntryDumpOptions,
): Generator<DumpEntry, void, void> {
  const { path } = target
  switch (target.kind) {
    case 'offset-index': {
      const use = indexUse(fs, path, target.kind)
      for (const entry of untilZeroSlot(
        offsetEntries(fs, target, slotsToRead(use, options)),
        target,
        options,
      )) {
        yield { kind: 'offset', ...entry }
      }
      if (options.allowOddBytes !== true) requireWholeEntries(use, target)
      return
    }
    case 'time-index': {
      const use = indexUse(fs, path, target.kind)
      for (const entry of untilZeroSlot(
        timeEntries(fs, target, slotsToRead(use, options)),
        target,
        options,
      )) {
        yield { kind: 'time', ...entry }
      }
      if (options.allowOddBytes !== true) requireWholeEntries(use, target)
      return
    }
    case 'txn-index':
      for (const entry of txnEntries(fs, target)) yield { kind: 'txn', ...entry }
      if (options.allowOddBytes !== true)
        requireWholeEntries(indexUse(fs, path, target.kind), target)
      return
    case 'snapshot':
      for (const entry of readSnapshotFile(fs, path)) yield { kind: 'producer', ...entry }
      return
    case 'leader-epochs':
      for (const entry of epochLines(fs, path)) yield { kind: 'epoch', ...entry }
      return
    case 'partition-metadata':
      yield { kind: 'topic', ...readPartitionMetadata(fs, path) }
      return
    case 'offset-checkpoint':
      for (const [dirName, offset] of readOffsetCheckpoint(fs, path)) {
        const { topic, partition } = parsePartitionDir(dirName) ?? { topic: dirName, partition: 0 }
        yield { kind: 'checkpoint', topic, partition, offset }
      }
      return
    case 'properties':
      for (const [name, value] of propertiesIn(fs, target)) yield { kind: 'property', name, value }
      return
    case 'log':
    case 'kraft-snapshot':
      throw new TypeError(`${path} is a log`)
  }
}

function slotsToRead(use: IndexUse, options: EntryDumpOptions): number {
  return options.asKafka ? use.slots : use.used
}

/**
 * With `asKafka`, ends the entries where kafka-dump-log.sh does: at a slot after the first that
 * holds the base offset, as a zeroed slot does.
 */
function* untilZeroSlot<T extends { readonly offset: bigint }>(
  entries: Iterable<T>,
  target: DumpTarget,
  options: EntryDumpOptions,
): Generator<T, void, void> {
  let n = 0
  for (const entry of entries) {
    if (options.asKafka && n > 0 && entry.offset === target.baseOffset) return
    yield entry
    n++
  }
}

function requireWholeEntries(use: IndexUse, target: DumpTarget): void {
  if (use.oddBytes === 0) return
  throw new CorruptIndexError(`${use.oddBytes} bytes after the last entry are not a whole entry`, {
    file: target.path,
    ...advice`${kafkats('reindex')} rebuilds the indexes of a directory from its logs`,
  })
}

/**
 * Yields every entry of `leader-epoch-checkpoint`, including the entries that do not increase,
 * which a broker drops when it loads the file.
 */
function* epochLines(fs: FileSystem, path: string): Generator<EpochEntry, void, void> {
  for (const { fields, error } of readCheckpoint(fs, path, 2)) {
    const epoch = parseInt32(fields[0] ?? '')
    const startOffset = parseInt64(fields[1] ?? '')
    if (epoch === undefined) throw error(`${JSON.stringify(fields[0])} is not an epoch`)
    if (startOffset === undefined) throw error(`${JSON.stringify(fields[1])} is not an offset`)
    yield { epoch, startOffset }
  }
}

const MAX_PROPERTIES_BYTES = 1024 * 1024

/**
 * Parses a property file. `meta.properties` has Java's properties format, and the others are JSON
 * objects. `.kafka_cleanshutdown` is empty before Kafka 3.8.
 */
function propertiesIn(fs: FileSystem, { path, name }: DumpTarget): Iterable<[string, unknown]> {
  const bytes = fs.readFile(path, MAX_PROPERTIES_BYTES)
  if (name === META_PROPERTIES_NAME) return parseProperties(bytes.toString('latin1'), path)
  const text = bytes.toString('utf8').trim()
  if (text === '') return []
  try {
    return Object.entries(JSON.parse(text) as object)
  } catch (error) {
    throw new CorruptCheckpointError(`${name} is not JSON`, { file: path, cause: error })
  }
}
