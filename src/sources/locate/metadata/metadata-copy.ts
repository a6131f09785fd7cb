import { basename, dirname } from 'node:path'
import { highest } from '../../../base/collections/highest.ts'
import { CorruptBatchError, type KafkatsError } from '../../../base/errors.ts'
import { ifIntact, isDataError } from '../../../base/machine-failure.ts'
import {
  type MetadataLog,
  readMetadataLog,
} from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  type SnapshotFile,
  snapshotsIn,
} from '../../../kafka/internal-topics/metadata/snapshot-files.ts'
import { logDirectoryAt } from '../../../kafka/internal-topics/placement/node-log-dirs.ts'
import type { Batch } from '../../../records/batch.ts'
import { knownEpochs, type MetaProperties } from '../../../storage/index.ts'
import { PartitionWalk, readOnlyContext } from '../../scan/partition-walk.ts'
import { replicaExtentOf } from '../cluster/replica-extent.ts'
import type { PartitionPath } from '../resolve-path.ts'
import { ranked } from '../cluster/replicas.ts'

interface CopyContents {
  /** The replayed metadata log. Undefined if the copy is damaged or empty. */
  readonly log?: MetadataLog | undefined
  readonly error?: KafkatsError
}

/**
 * One node's copy of the KRaft metadata log, together with its snapshots. The constructor reads
 * only where the copy starts and ends, and the records are replayed on the first use of `contents`.
 */
export class MetadataCopy {
  readonly path: PartitionPath
  /**
   * The `meta.properties` of the copy's log directory. Undefined if the copy is not in a log
   * directory.
   */
  readonly meta: MetaProperties | undefined
  /** The snapshots, from the oldest to the newest. */
  readonly snapshots: readonly SnapshotFile[]
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /**
   * The last leader epoch. Like `endOffset`, it takes the newest snapshot into account, because a
   * node that has just fetched a snapshot has no batch.
   */
  readonly lastEpoch: number
  readonly endOffset: bigint
  #contents: CopyContents | undefined

  /**
   * @param expected the end that the copy had before it lost records, which overrides the end that
   * its files show
   */
  constructor(path: PartitionPath, expected?: Pick<MetadataCopy, 'lastEpoch' | 'endOffset'>) {
    const { fs, dir } = path
    const { logStartOffset, logEndOffset, lastEpoch } = replicaExtentOf(path)
    this.path = path
    this.meta = logDirectoryAt(fs, dirname(dir)).meta
    this.snapshots = ifIntact(() => snapshotsIn(fs, dir)) ?? []
    this.logStartOffset = logStartOffset
    this.logEndOffset = logEndOffset
    const { epoch = 0, offset } = this.snapshots.at(-1) ?? {}
    this.lastEpoch = expected?.lastEpoch ?? Math.max(epoch, lastEpoch)
    this.endOffset = expected?.endOffset ?? highest(logEndOffset, offset)
  }

  get contents(): CopyContents {
    return (this.#contents ??= this.#read())
  }

  /**
   * If the leader epochs prove that the copy was once longer, returns a copy that has that end and
   * counts as damaged. Otherwise returns this copy.
   */
  withLostEnd(): MetadataCopy {
    const { fs, dir } = this.path
    // The last epoch may never have had a record, so the proven end belongs to the epoch before it.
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

  /**
   * Yields the intact batches, starting with the one that contains `startOffset`. Each batch is
   * valid only until the next one is requested.
   */
  *batchesFrom(startOffset: bigint): Generator<Batch, void, void> {
    const { fs, dir } = this.path
    for (const event of new PartitionWalk(readOnlyContext(fs, dir), { read: 'whole', startOffset }))
      if (event.kind === 'batch') yield event.batch
  }

  /**
   * Describes the batch that contains an offset. Returns undefined if no intact batch contains it.
   */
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
        dirName: basename(dir),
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
