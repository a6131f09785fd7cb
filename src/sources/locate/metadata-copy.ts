import { basename, dirname } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { CorruptBatchError, type KafkatsError } from '../../base/errors.ts'
import { ifIntact, isDataError } from '../../base/machine-failure.ts'
import { type MetadataLog, readMetadataLog } from '../../internal-topics/metadata/log.ts'
import { type SnapshotFile, snapshotsIn } from '../../internal-topics/metadata/snapshot-files.ts'
import { logDirectoryAt } from '../../internal-topics/placement/directories.ts'
import type { Batch } from '../../records/batch.ts'
import { knownEpochs, type MetaProperties } from '../../storage/index.ts'
import { PartitionWalk, readOnlyContext } from '../scan/partition-walk.ts'
import { extentOf } from './replica-extent.ts'
import type { PartitionPath } from './resolve-path.ts'
import { ranked } from './replicas.ts'

interface CopyContents {
  /** Undefined if the copy is damaged or empty. */
  readonly log?: MetadataLog | undefined
  readonly error?: KafkatsError
}

/** One node's metadata log together with its snapshots. */
export class MetadataCopy {
  readonly path: PartitionPath
  /** Undefined outside of a log directory. */
  readonly meta: MetaProperties | undefined
  /** From the oldest. */
  readonly snapshots: readonly SnapshotFile[]
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** The newest snapshot counts here and in `endOffset`, because a node that has just fetched one has no batch. */
  readonly lastEpoch: number
  readonly endOffset: bigint
  #contents: CopyContents | undefined

  constructor(path: PartitionPath, former?: Pick<MetadataCopy, 'lastEpoch' | 'endOffset'>) {
    const { fs, dir } = path
    const { logStartOffset, logEndOffset, lastEpoch } = extentOf(path)
    this.path = path
    this.meta = logDirectoryAt(fs, dirname(dir)).meta
    this.snapshots = ifIntact(() => snapshotsIn(fs, dir)) ?? []
    this.logStartOffset = logStartOffset
    this.logEndOffset = logEndOffset
    const { epoch = 0, offset } = this.snapshots.at(-1) ?? {}
    this.lastEpoch = former?.lastEpoch ?? Math.max(epoch, lastEpoch)
    this.endOffset = former?.endOffset ?? highest(logEndOffset, offset)
  }

  get contents(): CopyContents {
    return (this.#contents ??= this.#read())
  }

  /** The copy as damaged and with its former end, if its leader epochs prove that it was longer. */
  withLostEnd(): MetadataCopy {
    const { fs, dir } = this.path
    // The last epoch may never have had a record.
    const [previous, last] = knownEpochs(fs, dir).slice(-2)
    if (previous === undefined || last === undefined || last.startOffset <= this.endOffset)
      return this
    const copy = new MetadataCopy(this.path, {
      lastEpoch: previous.epoch,
      endOffset: last.startOffset,
    })
    const message = `the metadata log ends at offset ${this.endOffset}, but its leader epoch ${last.epoch} began at ${last.startOffset}`
    copy.#contents = { error: new CorruptBatchError(message, { file: dir }) }
    return copy
  }

  /** The intact batches from the one that holds an offset on. Each is valid until the next. */
  *batchesFrom(startOffset: bigint): Generator<Batch, void, void> {
    const { fs, dir } = this.path
    for (const event of new PartitionWalk(readOnlyContext(fs, dir), { read: 'whole', startOffset }))
      if (event.kind === 'batch') yield event.batch
  }

  /** Undefined if no intact batch holds the offset. */
  findBatch(offset: bigint): { crc: number; epoch: number; timestamp: bigint } | undefined {
    return ifIntact(() => {
      for (const { baseOffset, crc, partitionLeaderEpoch, maxTimestamp } of this.batchesFrom(
        offset,
      ))
        return baseOffset > offset
          ? undefined
          : { crc, epoch: partitionLeaderEpoch, timestamp: maxTimestamp }
      return undefined
    })
  }

  #read(): CopyContents {
    const { fs, dir } = this.path
    try {
      const log = readMetadataLog(fs, dirname(dir), {
        withoutQuorumState: true,
        folder: basename(dir),
      })
      return log?.endOffset === 0n ? {} : { log }
    } catch (error) {
      if (isDataError(error)) return { error }
      throw error
    }
  }
}

export function newestFirst(copies: readonly MetadataCopy[]): MetadataCopy[] {
  return ranked(copies, [({ lastEpoch }) => lastEpoch, ({ endOffset }) => endOffset])
}
