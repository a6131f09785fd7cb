/**
 * Finds the topics, partitions and segments in a bucket of Kafka's tiered storage, or in a copy of
 * one on the disk.
 */
import { parseUuid } from '../../base/bytes/uuid.ts'
import { CorruptObjectError, NotAPartitionError, StoreError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import {
  isValidTopicName,
  META_PROPERTIES_NAME,
  parseFileName,
  parsePartitionDir,
  partitionDirName,
} from '../../storage/index.ts'
import type { Location } from '../objects/cached-store.ts'
import {
  AccessDeniedError,
  EMPTY_LISTING,
  joinKey,
  type Listing,
  splitKey,
} from '../objects/store.ts'
import { AivenSegment } from './aiven-segment.ts'
import { CopiedSegment } from './copied-segment.ts'
import {
  INDEXES_SUFFIX,
  MANIFEST_SUFFIX,
  parseObjectName,
  parseTopicDirectory,
} from './object-names.ts'
import { resultOrDamage, type RemoteContext, type RemoteSegment } from './remote-segment.ts'

/**
 * The limits on the depth and on the number of directories in the search for topics, so that a path
 * such as `/` is not searched completely.
 */
const MAX_DEPTH = 6
const MAX_SEARCHED_DIRECTORIES = 500

/** The objects of one partition of one topic id. */
export interface BucketPartition {
  /** The topic id, or undefined if the directory's name has none. */
  readonly topicId: string | undefined
  readonly partition: number
  /** The name of the topic, which may still have the plug-in's key prefix before it. */
  readonly label: string
  readonly dir: Location
  /** Returns the segments sorted by base offset, including those whose upload is incomplete. */
  segments(): readonly RemoteSegment[]
}

type PartitionsByName = ReadonlyMap<string, readonly BucketPartition[]>

/**
 * A directory whose name ends with a topic id. It contains either a topic's partitions or one
 * partition.
 */
interface TopicDirectory {
  readonly label: string
  readonly topicId: string | undefined
  partitions(): readonly BucketPartition[]
}

/**
 * The tiered storage below a location, in any of the layouts that sources/tiered/object-names.ts
 * describes. A directory is listed only when it is needed.
 */
export class Bucket {
  readonly location: Location
  /** Whether the search has found an ordinary log directory or partition directory. */
  hasLogs = false
  /** Whether the location is the directory of a single partition. */
  readonly isOnePartition: boolean
  #hasTables = false
  readonly #context: RemoteContext
  readonly #directories: TopicDirectory[] = []
  readonly #byName = new Map<string | undefined, PartitionsByName>()

  /** @param prefix restricts the search to the entries of `location` whose names begin with it */
  constructor(location: Location, context: RemoteContext, prefix = '') {
    this.location = location
    this.#context = context
    const { key } = location
    this.isOnePartition = prefix === '' && holdsSegments(this.#listIfAllowed(key) ?? EMPTY_LISTING)
    if (this.isOnePartition) this.#addOwnPartition()
    else if (prefix !== '' || !this.#addIfTopic(key)) this.#search(prefix)
  }

  get name(): string {
    return this.location.store.nameOf(this.location.key)
  }

  get isEmpty(): boolean {
    return this.#directories.length === 0
  }

  /** All topic ids that have a directory. */
  get topicIds(): readonly string[] {
    return [...new Set(this.#directories.flatMap(({ topicId }) => topicId ?? []))]
  }

  /**
   * Returns the partition directories of a topic id. One partition may have several if the key
   * prefix was changed.
   */
  partitionsOfId(topicId: string): readonly BucketPartition[] {
    return this.#directories
      .filter((each) => each.topicId === topicId)
      .flatMap((each) => each.partitions())
  }

  /**
   * Returns the partitions of all topics, keyed by `topic-partition`. If a topic was created more
   * than once, the id with the newest upload is used, and a note names the others.
   *
   * @param only restricts the result to this topic
   */
  partitionsByName(only?: string): PartitionsByName {
    const found = this.#byName.get(only) ?? this.#findPartitions(only)
    this.#byName.set(only, found)
    return found
  }

  #findPartitions(only: string | undefined): PartitionsByName {
    const all = this.#directories
      .filter(({ label }) => label.includes(only ?? ''))
      .flatMap((each) => each.partitions())
    const topics = Map.groupBy(Map.groupBy(all, ({ topicId }) => topicId).values(), topicOf)
    const found = new Map<string, readonly BucketPartition[]>()
    for (const [topic, ids] of topics) {
      if (topic === undefined || (only !== undefined && topic !== only)) continue
      const [newest = [], ...older] =
        ids.length === 1 ? ids : ids.sort((a, b) => lastUpload(b) - lastUpload(a))
      if (older.length > 0) {
        const others = older.map(([first]) => first?.topicId).join(', ')
        this.#context.onNote(
          `the topic ${topic} was created more than once; the id ${newest[0]?.topicId} has the newest upload and is read, and ${others} can be read by naming its directory`,
        )
      }
      for (const [number, partitions] of Map.groupBy(newest, ({ partition }) => partition)) {
        found.set(partitionDirName(topic, number), partitions)
      }
    }
    return found
  }

  /**
   * Throws NotAPartitionError if the search has found Apache Iceberg tables.
   * @param path the location as the user named it
   */
  refuseTables(path: string): void {
    if (!this.#hasTables) return
    throw new NotAPartitionError(`${path} holds Iceberg tables and no segments`, {
      file: path,
      hint: 'with segment.format=iceberg the plug-in writes Parquet files, which a query engine reads',
    })
  }

  #search(prefix: string): void {
    const queue = [{ key: this.location.key, depth: 0 }]
    for (const { key, depth } of queue) {
      const listing = this.#listIfAllowed(key)
      if (listing === undefined) continue
      const files = [...listing.objects.keys()]
      this.#hasTables ||=
        splitKey(key).name === 'metadata' && files.some((name) => name.endsWith('.metadata.json'))
      if (
        files.some((name) => name === META_PROPERTIES_NAME || parseFileName(name) !== undefined)
      ) {
        this.hasLogs = true
        if (depth > 0) continue
      }
      for (const name of listing.directories) {
        if (depth === 0 && !name.startsWith(prefix)) continue
        const below = joinKey(key, name)
        if (this.#addIfTopic(below)) continue
        if (depth < MAX_DEPTH && queue.length < MAX_SEARCHED_DIRECTORIES)
          queue.push({ key: below, depth: depth + 1 })
      }
    }
  }

  /**
   * Lists a directory, and returns undefined if access is denied. The user may not be allowed to
   * read every directory below the location.
   */
  #listIfAllowed(key: string): Listing | undefined {
    const { store } = this.location
    try {
      return store.list(key)
    } catch (error) {
      throwIfMachineFailure(error)
      const isDenied =
        error instanceof (store.source.isOverNetwork ? AccessDeniedError : StoreError)
      if (isDenied) return undefined
      throw error
    }
  }

  #addIfTopic(key: string): boolean {
    const name = parseTopicDirectory(splitKey(key).name)
    if (name === undefined) return false
    let partitions: readonly BucketPartition[] | undefined
    const directory = { ...name, partitions: () => (partitions ??= this.#partitionsIn(key, name)) }
    // An ordinary name may end like an id by chance, but hardly like a random UUID. Such a name is
    // accepted without a listing, so that thousands of topics need not be listed.
    const isTopic =
      isRandomUuid(name.topicId) ||
      (this.#listIfAllowed(key) !== undefined &&
        directory.partitions().some((each) => each.segments().length > 0))
    if (isTopic) this.#directories.push(directory)
    return isTopic
  }

  #partitionsIn(
    key: string,
    { label, topicId }: Omit<TopicDirectory, 'partitions'>,
  ): BucketPartition[] {
    const listing = this.location.store.list(key)
    const parsedName = parsePartitionDir(label)
    if (parsedName !== undefined && holdsSegments(listing)) {
      return [
        this.#partition(key, { label: parsedName.topic, topicId, partition: parsedName.partition }),
      ]
    }
    return [...listing.directories]
      .filter((name) => /^\d{1,9}$/.test(name))
      .map((name) =>
        this.#partition(joinKey(key, name), { label, topicId, partition: Number(name) }),
      )
  }

  /**
   * Registers the location itself as the directory of one partition. It may be a copy with any
   * name, so a manifest identifies the partition unless the path has the form
   * TOPIC-TOPICID/PARTITION.
   */
  #addOwnPartition(): void {
    const { key } = this.location
    const { dir, name } = splitKey(key)
    const own = parseTopicDirectory(name)
    const parent = /^\d{1,9}$/.test(name) ? parseTopicDirectory(splitKey(dir).name) : undefined
    const parsedName = parsePartitionDir(own?.label ?? name)
    let identity = parent
      ? { ...parent, partition: Number(name) }
      : {
          label: parsedName?.topic ?? name,
          topicId: own?.topicId,
          partition: parsedName?.partition ?? 0,
        }
    const segments = remoteSegmentsIn(this.location, this.#context)
    const manifest = parent === undefined ? manifestAmong(segments) : undefined
    if (manifest !== undefined)
      identity = { label: manifest.topic, topicId: manifest.topicId, partition: manifest.partition }
    this.#directories.push({
      ...identity,
      partitions: () => [{ ...identity, dir: this.location, segments: () => segments }],
    })
  }

  #partition(key: string, identity: Omit<BucketPartition, 'dir' | 'segments'>): BucketPartition {
    const dir = { store: this.location.store, key }
    let segments: readonly RemoteSegment[] | undefined
    return { ...identity, dir, segments: () => (segments ??= remoteSegmentsIn(dir, this.#context)) }
  }
}

/** Returns the segments of all these directories, sorted by base offset. */
export function remoteSegmentsOf(
  partitions: readonly Pick<BucketPartition, 'segments'>[],
): RemoteSegment[] {
  return partitions
    .flatMap((each) => each.segments())
    .sort((a, b) => Number(a.baseOffset - b.baseOffset))
}

/** Groups the objects in a directory into segments, sorted by base offset. */
export function remoteSegmentsIn(dir: Location, context: RemoteContext): RemoteSegment[] {
  const objects = [...dir.store.list(dir.key).objects].flatMap(([name, object]) => {
    const parsed = parseObjectName(name)
    return parsed === undefined ? [] : [{ ...parsed, object }]
  })
  const isAiven = objects.some(
    ({ suffix }) => suffix === MANIFEST_SUFFIX || suffix === INDEXES_SUFFIX,
  )
  const segments = new Map<string, RemoteSegment>()
  for (const name of objects.sort((a, b) => (a.stem < b.stem ? -1 : 1))) {
    const segment =
      segments.get(name.stem) ?? new (isAiven ? AivenSegment : CopiedSegment)(dir, name, context)
    segments.set(name.stem, segment)
    segment.objects.set(name.suffix, name.object)
  }
  return [...segments.values()]
}

function holdsSegments({ objects }: Listing): boolean {
  return [...objects.keys()].some((name) => parseObjectName(name)?.segmentId !== undefined)
}

/** Whether a text is a UUID of version 4, as the topic ids that Kafka generates are. */
function isRandomUuid(text: string): boolean {
  const id = parseUuid(text)
  return id !== undefined && id.readUInt8(6) >> 4 === 4 && id.readUInt8(8) >> 6 === 2
}

/**
 * Returns the manifest of the last segment that has a readable one, or undefined if there is none.
 */
function manifestAmong(segments: readonly RemoteSegment[]): AivenSegment['manifest'] | undefined {
  for (const segment of segments.toReversed()) {
    const manifest =
      segment instanceof AivenSegment ? resultOrDamage(() => segment.manifest) : undefined
    if (!(manifest instanceof CorruptObjectError)) return manifest
  }
  return undefined
}

/**
 * Returns the name of the topic, or undefined if no segment is completely uploaded. The manifest is
 * preferred, because a key prefix is joined to the topic's name in the directory name without a
 * separator.
 */
function topicOf(partitions: readonly BucketPartition[]): string | undefined {
  const uploaded = partitions.find((each) => each.segments().some(({ isComplete }) => isComplete))
  const topic = uploaded && (manifestAmong(uploaded.segments())?.topic ?? uploaded.label)
  return topic !== undefined && isValidTopicName(topic) ? topic : undefined
}

function lastUpload(partitions: readonly BucketPartition[]): number {
  const times = partitions.map((each) => {
    const last = each.segments().findLast(({ isComplete }) => isComplete)
    const time = resultOrDamage(() => last?.uploadedMs() ?? 0)
    return time instanceof CorruptObjectError ? (last?.modifiedMs ?? 0) : time
  })
  return Math.max(...times)
}
