/**
 * Handles a path that names a bucket of tiered storage, or a part of one, without a broker's log
 * directory. The remote segments of each partition are presented as an ordinary partition directory
 * (sources/tiered/partition-view.ts).
 */
import { basename, dirname, join, resolve } from 'node:path'
import { parseUuid } from '../../base/bytes/uuid.ts'
import {
  isDirectory,
  isLivePartitionDir,
  LEADER_EPOCH_CHECKPOINT_NAME,
  parsePartitionDir,
  SNAPSHOT_SUFFIX,
  snapshotFileName,
} from '../../storage/index.ts'
import {
  Bucket,
  type BucketPartition,
  remoteSegmentsIn,
  remoteSegmentsOf,
} from '../tiered/bucket.ts'
import {
  EPOCHS_SUFFIX,
  INDEXES_SUFFIX,
  MANIFEST_SUFFIX,
  parseObjectName,
  WATERMARK_NAME,
} from '../tiered/object-names.ts'
import { PartitionView } from '../tiered/partition-view.ts'
import type { RemoteContext } from '../tiered/remote-segment.ts'
import { remoteFile, segmentFileName, remoteSegmentFiles } from '../tiered/remote-files.ts'
import type { TieredParent } from '../tiered/tiered-mount.ts'
import type { StoreMounts } from './store-mounts.ts'
import { isOrdinary } from './store-paths.ts'
import type { TopicSelection } from '../locate/topic-selection.ts'

const ALONE_NOTE =
  'a bucket alone lacks the newest records, which are only on the brokers. Deleted records may reappear, because the log start offset is unknown, and transactions that are open at the end are undecided. To read the whole log, name a log directory and give the bucket to --remote'

export interface StandaloneBucketOptions {
  readonly context: RemoteContext
  /** The only topics that will be read, or undefined for all. */
  readonly topics: TopicSelection | undefined
  /** See `ViewOptions` in sources/tiered/partition-view.ts. */
  readonly mayGuess: boolean
}

/**
 * Recognizes the paths that name tiered storage, and registers virtual directories for them. A
 * directory in a bucket becomes a directory of partition directories.
 */
export class StandaloneBuckets {
  readonly #stores: StoreMounts
  readonly #parents: Map<string, TieredParent>
  readonly #options: StandaloneBucketOptions
  readonly #buckets = new Map<string, Bucket>()

  /** @param parents the map, keyed by absolute path, to which the virtual directories are added */
  constructor(
    stores: StoreMounts,
    parents: Map<string, TieredParent>,
    options: StandaloneBucketOptions,
  ) {
    this.#stores = stores
    this.#parents = parents
    this.#options = options
  }

  /**
   * Registers the virtual directories for a path. Does nothing for a path that is not tiered
   * storage.
   * @returns the path to use in place of the given one
   */
  mount(path: string): string {
    const { fs } = this.#stores
    const absolute = resolve(path)
    if (isOrdinary(absolute, fs)) return path
    if (isDirectory(fs, absolute))
      return this.#mountUploads(absolute) ? path : this.#mountDirectory(path)
    if (fs.exists(absolute)) return this.#mountObject(path)
    // The path does not exist, so it may name a virtual partition directory of a bucket, or a file
    // in one.
    const partition = [absolute, dirname(absolute)].find((each) =>
      isLivePartitionDir(basename(each)),
    )
    if (partition !== undefined) this.#mountPartition(dirname(partition), basename(partition))
    return path
  }

  #mountDirectory(path: string): string {
    const bucket = this.#bucketAt(resolve(path))
    if (bucket.isEmpty) bucket.refuseTables(path)
    const [first] = bucket.hasLogs ? [] : this.#namesIn(bucket)
    if (first === undefined) return path
    this.#mountBucket(resolve(path), bucket)
    return bucket.isOnePartition ? `${path.replace(/\/+$/, '')}/${first}` : path
  }

  #mountPartition(dir: string, name: string): void {
    const { fs } = this.#stores
    if (!isDirectory(fs, dir) || isOrdinary(dir, fs)) return
    const bucket = this.#bucketAt(dir)
    if (!bucket.hasLogs && partitionNamed(bucket, name).length > 0) this.#mountBucket(dir, bucket)
  }

  #mountBucket(dir: string, bucket: Bucket): void {
    this.#parents.set(dir, {
      names: () => this.#namesIn(bucket),
      open: (name) => this.#view(name, partitionNamed(bucket, name)),
    })
    this.#options.context.onNote(ALONE_NOTE)
  }

  /**
   * Returns the names of the bucket's partitions, restricted to the named topics where possible. An
   * expression needs all names, and so does the error for a named topic that is not there.
   */
  #namesIn(bucket: Bucket): string[] {
    const { topics } = this.#options
    const names = topics === undefined || topics.hasExpressions ? [] : topics.names
    const wanted = names.map((topic) => bucket.partitionsByName(topic))
    const isEnough = wanted.length > 0 && wanted.every(({ size }) => size > 0)
    return (isEnough ? wanted : [bucket.partitionsByName()]).flatMap((each) => [...each.keys()])
  }

  /**
   * Registers the partition directories of Pinterest's segment uploader, and returns whether the
   * path is of that kind. They have Kafka's names, but need a view because their segments may
   * overlap.
   */
  #mountUploads(path: string): boolean {
    const { fs } = this.#stores
    const isUploaded = (dir: string): boolean => fs.exists(join(dir, WATERMARK_NAME))
    const first = fs.list(path).find(isLivePartitionDir)
    if (!isUploaded(path) && (first === undefined || !isUploaded(join(path, first)))) return false
    const parent = isUploaded(path) ? dirname(path) : path
    this.#parents.set(parent, {
      open: (name) => {
        if (!isLivePartitionDir(name) || !isUploaded(join(parent, name))) return undefined
        const dir = this.#stores.locate(join(parent, name))
        return this.#view(name, [
          { dir, topicId: undefined, segments: () => remoteSegmentsIn(dir, this.#options.context) },
        ])
      },
    })
    return true
  }

  /**
   * Presents a single named object as a file in a partition directory that has only its segment,
   * whether or not that segment is part of the log. Returns the path of that file.
   */
  #mountObject(path: string): string {
    const name = parseObjectName(basename(path))
    const [[partition = '', stored = []] = []] = this.#bucketAt(
      dirname(resolve(path)),
    ).partitionsByName()
    const segment = remoteSegmentsOf(stored).find(({ id }) => id === name?.segmentId)
    // A `.log` object that was downloaded without its other objects may be a plain segment, and is
    // read as one.
    if (name === undefined || segment === undefined || segment.objects.size === 1) return path
    const snapshot = snapshotFileName(segment.facts().lastOffset + 1n)
    const files = remoteSegmentFiles(segment)
    for (const [file, kind] of [
      [snapshot, 'producerSnapshot'],
      [LEADER_EPOCH_CHECKPOINT_NAME, 'leaderEpoch'],
    ] as const) {
      files.set(
        file,
        remoteFile(() => segment.index(kind), segment, kind),
      )
    }
    const parent = path.slice(0, -name.suffix.length)
    this.#parents.set(resolve(parent), {
      names: () => [partition],
      open: (each) => (each === partition ? { files } : undefined),
    })
    const dir = `${parent}/${partition}`
    if (name.suffix === INDEXES_SUFFIX || name.suffix === MANIFEST_SUFFIX) return dir
    if (name.suffix === SNAPSHOT_SUFFIX) return `${dir}/${snapshot}`
    if (name.suffix === EPOCHS_SUFFIX) return `${dir}/${LEADER_EPOCH_CHECKPOINT_NAME}`
    return `${dir}/${segmentFileName(segment.baseOffset, name.suffix)}`
  }

  #view(
    name: string,
    partitions: readonly Pick<BucketPartition, 'dir' | 'topicId' | 'segments'>[],
  ): PartitionView | undefined {
    const [first] = partitions
    if (first === undefined) return undefined
    const { dir, topicId = '' } = first
    const { context, mayGuess } = this.#options
    const source = {
      name,
      bucket: dir.store.nameOf(dir.key),
      segments: remoteSegmentsOf(partitions),
      local: undefined,
    }
    return new PartitionView(source, context, { topicId: parseUuid(topicId) && topicId, mayGuess })
  }

  #bucketAt(dir: string): Bucket {
    const bucket =
      this.#buckets.get(dir) ?? new Bucket(this.#stores.locate(dir), this.#options.context)
    this.#buckets.set(dir, bucket)
    return bucket
  }
}

function partitionNamed(bucket: Bucket, name: string): readonly BucketPartition[] {
  const topic = isLivePartitionDir(name) ? parsePartitionDir(name)?.topic : undefined
  return (topic === undefined ? undefined : bucket.partitionsByName(topic).get(name)) ?? []
}
