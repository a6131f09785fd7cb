import { int64At } from '../../base/bytes/int64.ts'
import { CorruptBatchError, type KafkatsError } from '../../base/errors.ts'
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2, MAX_OFFSET_DELTA } from '../../records/layout.ts'
import {
  BatchScanner,
  type FileSystem,
  findNextBatch,
  type OpenFile,
  searchBudget,
  type SearchBudget,
} from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'

/** KRaft makes none above 8 MiB; a size field beyond this is damage, whatever the file's length allows. */
const MAX_BATCH_BYTES = 16 * 1024 * 1024
/** KafkaRaftClient.MAX_BATCH_SIZE_BYTES */
export const MAX_METADATA_BATCH_BYTES = 8 * 1024 * 1024

/** Where the valid batches of a file end. */
export interface MetadataFileEnd {
  /** The offset after the last valid batch. */
  readonly endOffset: bigint
  /** The byte position after it. */
  readonly position: number
  /** Why the bytes that follow are not a batch; undefined if the file ends there. */
  readonly fault: KafkatsError | undefined
  /** An intact batch follows the fault, or may: nothing was torn there, the file is damaged. */
  readonly isDamaged: boolean
  /** The next intact batch after the fault; undefined if none was found. */
  readonly next?: { readonly position: number; readonly offset: bigint } | undefined
}

/** Whether a snapshot holds everything that is lost where a file is damaged. @param offset at which the snapshot ends */
export function isHeldBySnapshot({ endOffset, next }: MetadataFileEnd, offset: bigint): boolean {
  return endOffset < offset && (next === undefined || next.offset <= offset)
}

interface WalkOptions {
  /** Byte position of the first batch. */
  readonly start?: number
  /** Offsets below it may be missing; by default none may. */
  readonly gapsBelow?: bigint
  /** For the search after damage, which calls for one file share. */
  readonly budget?: SearchBudget
}

/**
 * Walks the batches of a segment or snapshot of `__cluster_metadata`, in bounded memory, as far as they are intact: their
 * checksums are right, and offsets follow each other without a gap. A file that ends in the middle of a batch, or with one that
 * never arrived whole, is the result of a crash; {@link MetadataFileEnd.isDamaged} distinguishes it from other damage.
 * @param visit receives each batch, which is valid until it returns; its errors pass through
 */
export function walkMetadataFile(
  fs: FileSystem,
  path: string,
  startOffset: bigint,
  visit: (batch: Batch) => void,
  options: WalkOptions = {},
): MetadataFileEnd {
  const visitAtOnce = function* (batch: Batch): Steps<void> {
    visit(batch)
    yield
  }
  return runToCompletion(walkMetadataFileInSteps(fs, path, startOffset, visitAtOnce, options))
}

/** {@link walkMetadataFile} with the steps of `visit`. A batch is valid until they end. */
export function* walkMetadataFileInSteps(
  fs: FileSystem,
  path: string,
  startOffset: bigint,
  visit: (batch: Batch) => Steps<void>,
  options: WalkOptions = {},
): Steps<MetadataFileEnd> {
  const { start = 0, gapsBelow = 0n } = options
  const file = fs.open(path, 'read')
  const { budget = searchBudget(file.size()) } = options
  const scanner = new BatchScanner(file, { start, read: 'headers' })
  try {
    let endOffset = startOffset
    for (;;) {
      const { position } = scanner
      let batch: Batch | undefined
      try {
        batch = soundBatch(scanner, endOffset, gapsBelow)
      } catch (error) {
        if (!isAbsenceOrDamage(error)) throw error
        return { endOffset, position, fault: error, ...judged(file, position, endOffset, budget) }
      }
      if (batch === undefined) {
        if (position === scanner.end) {
          return { endOffset, position, fault: undefined, isDamaged: false }
        }
        const fault = new CorruptBatchError(
          `the file ends inside a batch, of which only ${scanner.end - position} bytes are present`,
          { file: path, position, offset: endOffset },
        )
        return { endOffset, position, fault, ...judged(file, position, endOffset, budget) }
      }
      yield* visit(batch)
      endOffset = batch.lastOffset + 1n
    }
  } finally {
    scanner.close()
    file.close()
  }
}

/** The next batch, whole and checked; undefined at the end. */
function soundBatch(
  scanner: BatchScanner,
  endOffset: bigint,
  gapsBelow: bigint,
): Batch | undefined {
  const header = scanner.next()
  if (header === undefined) return undefined
  const isAfterGap = header.baseOffset > endOffset && header.baseOffset <= gapsBelow
  const expected = isAfterGap ? header.baseOffset : endOffset
  return checkedBatch(header, expected, () => scanner.whole(header))
}

/**
 * A batch of metadata that continues what came before it.
 * @param whole the batch with all its records, asked for when its header is right
 * @throws CorruptBatchError
 */
export function checkedBatch(
  header: Batch,
  expectedOffset: bigint,
  whole: () => Batch = () => header,
): Batch {
  const fail = (message: string): CorruptBatchError => new CorruptBatchError(message, header.place)
  if (header.magic !== MAGIC_VALUE_V2)
    throw fail(`a batch of metadata has magic ${header.magic} instead of 2`)
  if (header.sizeInBytes > MAX_BATCH_BYTES) {
    throw fail(`a batch of metadata has ${header.sizeInBytes} bytes, above ${MAX_BATCH_BYTES}`)
  }
  if (header.baseOffset !== expectedOffset) {
    throw fail(`a batch begins at offset ${header.baseOffset} instead of ${expectedOffset}`)
  }
  const batch = whole()
  batch.ensureValid()
  if (batch.lastOffset < batch.baseOffset) {
    throw fail(`a batch at offset ${batch.baseOffset} ends at offset ${batch.lastOffset}`)
  }
  return batch
}

/** Looks for a batch with a right checksum and a later offset anywhere after a position. */
function judged(
  file: OpenFile,
  position: number,
  endOffset: bigint,
  budget: SearchBudget,
): Pick<MetadataFileEnd, 'isDamaged' | 'next'> {
  const end = file.size()
  const { found, searchedTo } = findNextBatch(file, {
    from: position + 1,
    end,
    bounds: { first: endOffset, last: endOffset + BigInt(MAX_OFFSET_DELTA) },
    budget,
  })
  // With too much damage to find out, there may be one.
  const next = found === undefined ? undefined : { position: found, offset: offsetAt(file, found) }
  return { isDamaged: found !== undefined || searchedTo < end, next }
}

function offsetAt(file: OpenFile, position: number): bigint {
  const bytes = zeroedBuffer(8)
  file.read(bytes, 0, bytes.length, position)
  return int64At(bytes, 0)
}
