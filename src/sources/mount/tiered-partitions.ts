/**
 * Implements `--remote`: finds the remote segments of each local partition in a bucket of tiered
 * storage, so that a reader sees them in the partition directory before the local ones
 * (sources/tiered/partition-view.ts).
 */
import { join } from 'node:path'
import { CorruptObjectError } from '../../base/errors.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { remoteOffsetsOf } from '../../kafka/internal-topics/placement/tiering.ts'
import {
  checkpointedName,
  type FileSystem,
  isLogDir,
  isDirectory,
  knownEpochs,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  parsePartitionDir,
  readLogDirCheckpoint,
  segmentBases,
  topicIdIn,
} from '../../storage/index.ts'
import { type Bucket, remoteSegmentsOf } from '../tiered/bucket.ts'
import { PartitionView } from '../tiered/partition-view.ts'
import { RemoteLogMetadata } from '../tiered/remote-log-metadata.ts'
import type { RemoteLogSource } from '../tiered/remote-log.ts'
import { resultOrDamage, type RemoteContext } from '../tiered/remote-segment.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import { logPlace } from '../locate/log-place.ts'

export interface JoinOptions {
  readonly bucket: Bucket
  readonly context: RemoteContext
  /** See `ViewOptions` in sources/tiered/partition-view.ts. */
  readonly mayGuess: boolean
}

/** Joins a bucket to the partitions in one directory, which is usually a log directory. */
export class TieredPartitions {
  readonly logDir: string
  /** The node's layout, or undefined if the directory is not a broker's log directory. */
  readonly node: NodeLayout | undefined
  readonly #fs: FileSystem
  readonly #options: JoinOptions
  readonly #logStartOffsets: ReadonlyMap<string, bigint>
  readonly #metadata: RemoteLogMetadata | undefined

  /** @param fs the file system without the remote segments */
  constructor(fs: FileSystem, logDir: string, options: JoinOptions) {
    const isBrokers = isLogDir(fs, logDir)
    this.logDir = logDir
    this.node = isBrokers ? new NodeLayout([logDir], { fs }) : undefined
    this.#fs = fs
    this.#options = options
    this.#logStartOffsets = readLogDirCheckpoint(fs, logDir, LOG_START_OFFSET_CHECKPOINT_NAME)
    this.#metadata = isBrokers ? new RemoteLogMetadata(fs, logDir) : undefined
  }

  /**
   * Returns the view of the partition directory `name` with its remote segments. Returns undefined
   * if that is not a partition with tiered storage.
   */
  open(name: string): PartitionView | undefined {
    const fs = this.#fs
    const { bucket, context, mayGuess } = this.#options
    const dir = join(this.logDir, name)
    const parsedName = parsePartitionDir(name)
    if (
      parsedName === undefined ||
      parsedName.suffix !== undefined ||
      isKafkaInternalTopic(parsedName.topic)
    )
      return undefined
    // A directory that cannot be listed gets no view, and its reader reports the failure.
    const bases = isDirectory(fs, dir) ? (bestEffort(() => segmentBases(fs, dir)) ?? []) : []
    const [firstBaseOffset] = bases
    if (firstBaseOffset === undefined) return undefined
    const topicId = topicIdIn(fs, dir)
    const stored =
      topicId === undefined
        ? (bucket.partitionsByName(parsedName.topic).get(name) ?? [])
        : bucket
            .partitionsOfId(topicId)
            .filter(({ partition }) => partition === parsedName.partition)
    if (stored.length === 0 && remoteOffsetsOf(this.node, dir) === undefined) return undefined
    const source = {
      name,
      bucket: bucket.name,
      segments: remoteSegmentsOf(stored),
      local: {
        logStartOffset: this.#logStartOffsets.get(checkpointedName(name)),
        firstBaseOffset,
        history: knownEpochs(fs, dir),
        metadata:
          topicId === undefined ? undefined : this.#metadata?.of(topicId, parsedName.partition),
      },
    }
    this.#noteNewer(source, dir, bases.at(-1) ?? 0n)
    return new PartitionView(source, context, { mayGuess })
  }

  /**
   * Emits a note if the bucket has newer records than the local log. A broker never uploads its
   * active segment, so a remote segment from that offset on was either uploaded later, or belongs
   * to a history that a leader change has discarded.
   */
  #noteNewer(
    { name, segments, local }: RemoteLogSource,
    dir: string,
    activeBaseOffset: bigint,
  ): void {
    const last = segments.findLast(({ isComplete }) => isComplete)
    if (last === undefined || last.baseOffset < activeBaseOffset) return
    const facts = resultOrDamage(() => last.facts())
    if (facts instanceof CorruptObjectError) return
    if ((facts.epochs.at(-1)?.epoch ?? 0) < (local?.history.at(-1)?.epoch ?? 0)) return
    const { logEndOffset } = new ListingReader(logPlace({ fs: this.#fs, dir }))
    if (facts.lastOffset < logEndOffset) return
    this.#options.context.onNote(
      `the bucket is newer than the directory of ${name}: offsets ${logEndOffset} to ${facts.lastOffset} are left out, and can be read from the bucket alone`,
    )
  }
}
