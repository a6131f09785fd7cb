import { join } from 'node:path'
import { CorruptObjectError } from '../../base/errors.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'
import {
  checkpointedName,
  type FileSystem,
  isDataRoot,
  isFolder,
  knownEpochs,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  parsePartitionFolder,
  readRootCheckpoint,
  segmentBases,
  topicIdIn,
} from '../../storage/index.ts'
import { type Bucket, segmentsOf } from '../tiered/bucket.ts'
import { PartitionView } from '../tiered/partition-view.ts'
import { RemoteLogMetadata } from '../tiered/remote-log-metadata.ts'
import type { RemoteLogSource } from '../tiered/remote-log.ts'
import { orDamage, type RemoteContext } from '../tiered/remote-segment.ts'
import { RecordReader } from '../read/record-reader.ts'
import { logPlace } from '../locate/log-place.ts'

export interface JoinOptions {
  readonly bucket: Bucket
  readonly context: RemoteContext
  /** See `ViewOptions`. */
  readonly mayGuess: boolean
}

/** Joins a bucket to the partitions in one directory, which is usually a log directory. */
export class TieredPartitions {
  readonly root: string
  /** Undefined for a directory that is no broker's. */
  readonly node: NodeLayout | undefined
  readonly #fs: FileSystem
  readonly #options: JoinOptions
  readonly #logStartOffsets: ReadonlyMap<string, bigint>
  readonly #metadata: RemoteLogMetadata | undefined

  /** @param fs without the bucket */
  constructor(fs: FileSystem, root: string, options: JoinOptions) {
    const isBrokers = isDataRoot(fs, root)
    this.root = root
    this.node = isBrokers ? new NodeLayout([root], { fs }) : undefined
    this.#fs = fs
    this.#options = options
    this.#logStartOffsets = readRootCheckpoint(fs, root, LOG_START_OFFSET_CHECKPOINT_NAME)
    this.#metadata = isBrokers ? new RemoteLogMetadata(fs, root) : undefined
  }

  /** Undefined for a name that is no partition with tiered storage. */
  open(name: string): PartitionView | undefined {
    const fs = this.#fs
    const { bucket, context, mayGuess } = this.#options
    const dir = join(this.root, name)
    const folder = parsePartitionFolder(name)
    if (folder === undefined || folder.suffix !== undefined || isKafkasOwn(folder.topic))
      return undefined
    // A directory that cannot be listed stays as it is on the disk, where its reader reports it.
    const bases = isFolder(fs, dir) ? (bestEffort(() => segmentBases(fs, dir)) ?? []) : []
    const [firstBaseOffset] = bases
    if (firstBaseOffset === undefined) return undefined
    const topicId = topicIdIn(fs, dir)
    const stored =
      topicId === undefined
        ? (bucket.partitionsByName(folder.topic).get(name) ?? [])
        : bucket.partitionsOfId(topicId).filter(({ partition }) => partition === folder.partition)
    if (stored.length === 0 && remoteOffsetsOf(this.node, dir) === undefined) return undefined
    const source = {
      name,
      bucket: bucket.name,
      segments: segmentsOf(stored),
      local: {
        logStartOffset: this.#logStartOffsets.get(checkpointedName(name)),
        firstBaseOffset,
        history: knownEpochs(fs, dir),
        metadata: topicId === undefined ? undefined : this.#metadata?.of(topicId, folder.partition),
      },
    }
    this.#noteNewer(source, dir, bases.at(-1) ?? 0n)
    return new PartitionView(source, context, { mayGuess })
  }

  /** A broker never uploads its active segment, so a remote one from there on is of a later time, or of a dead branch. */
  #noteNewer(
    { name, segments, local }: RemoteLogSource,
    dir: string,
    activeBaseOffset: bigint,
  ): void {
    const last = segments.findLast(({ isComplete }) => isComplete)
    if (last === undefined || last.baseOffset < activeBaseOffset) return
    const facts = orDamage(() => last.facts())
    if (facts instanceof CorruptObjectError) return
    if ((facts.epochs.at(-1)?.epoch ?? 0) < (local?.history.at(-1)?.epoch ?? 0)) return
    const { logEndOffset } = new RecordReader(logPlace({ fs: this.#fs, dir }))
    if (facts.lastOffset < logEndOffset) return
    this.#options.context.onNote(
      `the bucket is newer than the directory of ${name}: offsets ${logEndOffset} to ${facts.lastOffset} are left out, and can be read from the bucket alone`,
    )
  }
}
