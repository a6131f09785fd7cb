import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { InvalidArgumentError, PartitionLockedError } from '../../base/errors.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { rightFolderName } from '../../internal-topics/folder-name.ts'
import type { MetadataChange, MetadataImage } from '../../internal-topics/metadata/image.ts'
import { readMetadata } from '../../internal-topics/metadata/read-metadata-image.ts'
import { releaseOfLevel } from '../../internal-topics/metadata/releases.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  type ConfigProperties,
  diskFileSystem,
  type FileSystem,
  isLivePartitionFolder,
  lastBatchEpoch,
  LOG_SUFFIX,
  LogManager,
  META_PROPERTIES_NAME,
  parseLogConfig,
  readRootCheckpoint,
  replaceFile,
  tryRemoveTree,
  writeOffsetCheckpoint,
} from '../../storage/index.ts'
import { partitionCountOf } from '../metadata/coordinator-topics.ts'
import { carefulConfig, producerIdAbove } from '../metadata/folder-image.ts'
import { KraftMetadataStore } from '../metadata/kraft-metadata-store.ts'
import { CHECKPOINTS, type Source, type SourceOptions, sourcesOf } from './source.ts'
import { type OnRefused, tryLogs } from './trial.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { ensureWholeNode } from '../start/whole-node.ts'
import { compactionOf } from '../../internal-topics/placement/compaction.ts'
import {
  type ConfigLayers,
  TopicConfigs,
  uncopiedDefaultNotes,
} from '../../internal-topics/placement/topic-configs.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { StoredAccess } from '../security/access.ts'
import { aclNotes, aclsToAdopt } from './acls.ts'
import { StagedCopies } from './staged-copies.ts'
import { type CopiedDamage, damageNote, ensureNoDamage, findDamage } from './wrong-checksums.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { olderSourceNotes, plannedLevel, wantedNode } from './node.ts'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'

export interface AdoptOptions {
  /** Settings of all adopted topics, before what is known of them. */
  readonly config?: ConfigProperties | undefined
  /** Hard links instead of copies for the logs of closed segments. */
  readonly link?: boolean | undefined
  /** The release of Kafka whose metadata.version a new root gets; default: the newest. */
  readonly releaseVersion?: string | undefined
  /** The `node.id` of a new root; default: 1. An existing root must have it. */
  readonly nodeId?: number | undefined
  /** The cluster id of a new root; default: a random one. An existing root must have it. */
  readonly clusterId?: string | undefined
  /** Adopt a partition with a wrong checksum, or without the valid records that recovery removes because they follow damage. */
  readonly acceptLoss?: boolean | undefined
  /** Receives what is damaged of the metadata of the partitions, and done without. */
  readonly onNote?: ((text: string) => void) | undefined
  /** Receives a partition whose log cannot be opened, and the others are adopted. Without it nothing is, and the error is thrown. */
  readonly onRefused?: OnRefused | undefined
  /**
   * Receives what the root will say about access, before anything is written. It may refuse the adoption.
   * @internal
   */
  readonly onPlanned?: ((access: StoredAccess) => void) | undefined
}

export interface AdoptedPartition {
  readonly partition: string
  readonly from: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** Valid records that the copy lacks, because they followed damage. */
  readonly recordsRemoved: number
  /** What recovery took from the copy, one sentence each. */
  readonly lost: readonly string[]
}

export interface AdoptedTopic {
  readonly topic: string
  readonly topicId: string
  /** The topic was in the root already. */
  readonly existed: boolean
  /** The settings that the topic got; an existing one keeps its own. */
  readonly config: Readonly<Record<string, string>>
  /** The settings that it had are unknown. */
  readonly hadUnknownConfig: boolean
}

/** What a Kafka must match to start on a log directory. */
export interface AdoptingNode {
  readonly nodeId: number
  readonly clusterId: string
  /** The oldest release of Kafka that starts on it, as `--release-version` takes it. */
  readonly releaseVersion: string
}

export interface Adoption {
  readonly root: string
  /** Absent if nothing was adopted. */
  readonly node?: AdoptingNode
  readonly topics: readonly AdoptedTopic[]
  readonly partitions: readonly AdoptedPartition[]
}

interface PlannedTopic extends AdoptedTopic {
  readonly sources: readonly Source[]
  /** Of a new topic in the cluster that it comes from; 0 if its metadata is not there. */
  readonly knownPartitions: number
}

/**
 * Copies partitions into a log directory, which is created if it is missing, and makes topics of them: with ids, leader epochs
 * above those in the logs, checkpoints, and producer ids that are not given out again. The sources are only read. A root
 * of ZooKeeper's time, or of a node of a larger cluster, becomes one of its own like this.
 *
 * Retention is off for the adopted topics, because old records would be deleted at once.
 * @param dirs partition directories
 * @throws LossNotAcceptedError if valid records would go or a batch is damaged, and KafkatsError for a root that cannot be written to, or that has
 * one of the partitions; nothing is changed
 */
export function adopt(dirs: readonly string[], root: string, options: AdoptOptions = {}): Adoption {
  return runToCompletion(adoptInSteps(diskFileSystem, dirs, root, options))
}

/** {@link adopt} with a step for each file that it copies. Nothing is written before the first step ends, and an error thrown into the steps undoes all. */
export function* adoptInSteps(
  fs: FileSystem,
  dirs: readonly string[],
  root: string,
  options: AdoptOptions & Pick<SourceOptions, 'clusters' | 'logStarts'>,
): Steps<Adoption> {
  const { link = false } = options
  const wanted = wantedNode(options)
  const named = sourcesOf(fs, dirs, options)
  if (named.length === 0) throw new InvalidArgumentError('there is no partition to adopt')
  ensureWholeNode(root, new NodeLayout([root], { fs: diskFileSystem }), false)
  const level = plannedLevel(root, wanted)
  const { image, state } = readMetadata(root, diskFileSystem) ?? {}
  for (const source of named) ensureOwnTopic(source, root, image)
  const planned = planTopics(named, image, options)
  ensureRoom(root, image !== undefined, named)
  const configs = new Map(planned.map((each) => [each.topic, each.config]))
  const configOf = (topic: string): ConfigProperties =>
    configs.get(topic) ?? Object.fromEntries(image?.topicConfigs.get(topic) ?? [])
  const { acceptLoss = false, onRefused } = options
  const tried = tryLogs(named, root, { configOf, acceptLoss, onRefused })
  const isWhole = ({ name }: Source): boolean => tried.has(name)
  const sources = named.filter(isWhole)
  const topics = planned
    .map((topic) => ({ ...topic, sources: topic.sources.filter(isWhole) }))
    .filter((topic) => topic.sources.length > 0)
  if (sources.length === 0) return { root, topics, partitions: [] }
  const present = state && [...state.accessControl.values()]
  const acls = aclsToAdopt(topics, present, level)
  options.onPlanned?.({
    configs: image?.brokerConfigs,
    aclCount: acls.length + (present?.length ?? 0),
  })
  yield
  const namesBefore = existsSync(root) ? new Set(readdirSync(root)) : undefined
  const copies = new StagedCopies(
    root,
    topics.flatMap(({ topicId, sources: of }) => of.map((source) => ({ ...source, topicId }))),
  )
  let restoreCheckpoints = (): void => undefined
  let logs: LogManager | undefined
  let store: KraftMetadataStore | undefined
  try {
    yield* copies.write(link)
    const damage: CopiedDamage[] = []
    // Links are made without reading the segments, which is what they are for.
    for (const source of link ? [] : sources) {
      const log = tried.get(source.name)
      const found = log && (yield* findDamage(source, copies.pathOf(source.name), log))
      if (found !== undefined) damage.push(found)
    }
    if (!acceptLoss) ensureNoDamage(damage)
    logs = LogManager.open(root, {
      acceptLoss: true,
      alwaysRebuilds: true,
      configOf,
      onLocked: () => {
        ensureRoom(root, image !== undefined, sources)
        restoreCheckpoints = keepCheckpoints(root)
        mergeCheckpoints(root, sources)
        copies.place()
        // The copies of logs that were not closed need recovery, and the marker is for all logs of the root.
        if (sources.some(({ from }) => !from.wasClosed)) {
          diskFileSystem.remove(join(root, CLEAN_SHUTDOWN_NAME))
        }
      },
    })
    const [failure] = logs.offline.values()
    if (failure !== undefined) throw failure.error
    store = KraftMetadataStore.open(root, { ...wanted, keepsListeners: true })
    store.apply([
      ...acls.map((entry) => ({ kind: 'add-acl' as const, entry })),
      ...changesFor(topics, logs, store.image),
    ])
    const partitions = sources.map(({ name, dir }) => ({
      ...adoptedPartition(name, fs.mounts?.shown(dir) ?? dir, logs),
      recordsRemoved: tried.get(name)?.records ?? 0,
    }))
    store.close()
    logs.close({ brokerEpoch: store.brokerEpoch })
    const { nodeId, clusterId } = store.image
    const node = { nodeId, clusterId, releaseVersion: releaseOfLevel(level) ?? String(level) }
    const notes = [
      ...damage.map((each) => damageNote(each, root)),
      ...aclNotes(acls),
      ...guessedCountNotes(topics, store.image),
      ...(namesBefore?.has(META_PROPERTIES_NAME) === true || wanted.level !== undefined
        ? []
        : olderSourceNotes(sources, level)),
    ]
    for (const text of notes) options.onNote?.(text)
    return { root, node, topics: topics.map(withoutSources), partitions }
  } catch (error) {
    store?.abandon()
    logs?.abandon()
    copies.remove()
    restoreCheckpoints()
    // If another process has taken the directory meanwhile, its files must stay.
    if (image === undefined && !(error instanceof PartitionLockedError))
      removeNew(root, namesBefore)
    throw error
  }
}

/** Without metadata the highest partition gives the count, and a gap below it shows that the sources are not the whole topic. */
function guessedCountNotes(topics: readonly PlannedTopic[], image: MetadataImage): string[] {
  const partial = topics.flatMap(({ topic, hadUnknownConfig, sources }) => {
    const count = image.topics.get(topic)?.partitions.length ?? 0
    return hadUnknownConfig && sources.length < count
      ? `${topic} (${sources.length} of ${count})`
      : []
  })
  if (partial.length === 0) return []
  return [
    `only some partitions of ${namesText(partial)} were adopted, and the others are empty; the number of partitions is a guess, and it decides where keys go`,
  ]
}

/** @param namesBefore undefined if the directory itself is new */
function removeNew(root: string, namesBefore: ReadonlySet<string> | undefined): void {
  if (namesBefore === undefined) return tryRemoveTree(diskFileSystem, root)
  for (const name of readdirSync(root)) {
    if (!namesBefore.has(name)) tryRemoveTree(diskFileSystem, join(root, name))
  }
}

/** @throws InvalidArgumentError for a directory whose records would get into another topic */
function ensureOwnTopic(
  { dir, topic, topicId, from }: Source,
  root: string,
  image: MetadataImage | undefined,
): void {
  const images = [image, from.image].filter((each) => each !== undefined)
  for (const { topics: byName, topicsById: byId } of images) {
    const right = rightFolderName(basename(dir), topicId, { byName, byId })
    if (right === undefined) continue
    const renamed = join(dirname(dir), right)
    throw new InvalidArgumentError(
      `${dir} has no records of topic ${topic}: its topic id is that of another`,
      {
        file: dir,
        hint: `rename it to ${right}; "kafkats adopt ${shellQuoted(renamed)} --into ${shellQuoted(root)}" then takes it`,
      },
    )
  }
}

const withoutSources = ({
  sources: _,
  knownPartitions: __,
  ...topic
}: PlannedTopic): AdoptedTopic => topic

function adoptedPartition(
  name: string,
  from: string,
  logs: LogManager | undefined,
): Omit<AdoptedPartition, 'recordsRemoved'> {
  const log = logs?.logs.get(name)?.log
  return {
    partition: name,
    from,
    logStartOffset: log?.logStartOffset ?? 0n,
    logEndOffset: log?.logEndOffset ?? 0n,
    lost: (log?.loadFindings ?? [])
      .filter(({ isLoss }) => isLoss === true)
      .map(({ message }) => message),
  }
}

function planTopics(
  sources: readonly Source[],
  image: MetadataImage | undefined,
  options: AdoptOptions,
): PlannedTopic[] {
  const byTopic = new Map<string, Source[]>()
  for (const source of sources) {
    const of = byTopic.get(source.topic)
    if (of === undefined) byTopic.set(source.topic, [source])
    else of.push(source)
  }
  const former = Array.from(
    byTopic,
    ([topic, of]) => new TopicConfigs({ ...layersOf(topic, of), given: options.config }),
  )
  for (const text of uncopiedDefaultNotes(former))
    options.onNote?.(`${text}; --config sets a config for all of them`)
  const taken = new Set(image?.topicsById.keys())
  return Array.from(byTopic, ([topic, of]) => {
    const existing = image?.topics.get(topic)
    if (existing !== undefined && topic.startsWith('__')) {
      throw new InvalidArgumentError(`the log directory already has ${topic}`, {
        hint: 'groups and transactions can be adopted only into a new log directory; name the partitions of the other topics instead',
      })
    }
    const known = layersOf(topic, of)
    const found = of.find(({ topicId }) => topicId !== undefined)?.topicId
    const isFree = found !== undefined && !taken.has(found)
    const topicId = existing?.topicId ?? (isFree ? found : randomUuid())
    // One of two topics with the same id is a copy, and gets one of its own.
    taken.add(topicId)
    return {
      topic,
      topicId,
      existed: existing !== undefined,
      config:
        existing === undefined
          ? configOf(topic, of, known, options)
          : Object.fromEntries(image?.topicConfigs.get(topic) ?? []),
      hadUnknownConfig: existing === undefined && known === undefined,
      sources: of,
      knownPartitions: existing === undefined ? partitionsBefore(topic, of) : 0,
    }
  })
}

/**
 * How many partitions a topic had in its cluster, of which a node may have held only some: keys must stay in their partitions. Who takes
 * only some of those in a directory gets no more. 0 if it is not known.
 */
function partitionsBefore(topic: string, sources: readonly Source[]): number {
  const roots = [...new Set(sources.map(({ from }) => from))]
  const held = new Set(roots.flatMap((root) => root.partitionsOf(topic)))
  if (held.size !== sources.length) return 0
  return Math.max(...roots.map(({ image }) => image?.topics.get(topic)?.partitions.length ?? 0))
}

/**
 * The configs that a topic had; undefined if no metadata knows it. A deleted topic is found by its
 * id, because a later one may have its name. An adoption asks the image and not the node, because
 * it also takes the readable part of a damaged metadata log.
 */
function layersOf(topic: string, sources: readonly Source[]): ConfigLayers | undefined {
  for (const {
    topicId = '',
    from: { image, removedConfigs },
  } of sources) {
    const removed =
      image?.topicsById.has(topicId) === true ? undefined : removedConfigs?.get(topicId)
    if (image === undefined || (removed === undefined && !image.topics.has(topic))) continue
    return {
      configs: removed ?? image.topicConfigs.get(topic) ?? new Map(),
      brokerConfigs: image.nodeConfigs,
      clusterConfigs: image.clusterConfigs,
    }
  }
  return undefined
}

const TIERING = /^(remote|local\.retention)\./

function configOf(
  topic: string,
  sources: readonly Source[],
  layers: ConfigLayers | undefined,
  { config: given = {}, onNote }: AdoptOptions,
): Record<string, string> {
  const known = layers?.configs ?? new Map<string, string>()
  const compaction = compactionOf(topic, {
    ...layers,
    wasCleaned: sources.some(({ from }) => from.cleaned.has(topic)),
  })
  if (compaction?.isGuess === true && given['cleanup.policy'] === undefined) {
    onNote?.(
      `${topic} was probably compacted, because ${compaction.reason}; it keeps all records until you set cleanup.policy=compact for it`,
    )
  }
  const careful = known.size === 0 || compaction !== undefined ? carefulConfig(compaction) : []
  // The copy has the local segments only, and no remote storage.
  const local = [...known, ...careful].filter(([name]) => !TIERING.test(name))
  const config = Object.fromEntries(local)
  if ([config, { ...config, ...given }].some((each) => each['cleanup.policy'] !== 'compact')) {
    config['retention.ms'] = '-1'
    if (config['retention.bytes'] !== undefined) config['retention.bytes'] = '-1'
  }
  const all = { ...config, ...given }
  parseLogConfig(all)
  return all
}

/** @throws InvalidArgumentError if the root has records of one of the partitions, or partitions without metadata */
function ensureRoom(root: string, hasMetadata: boolean, sources: readonly Source[]): void {
  const folders = existsSync(root)
    ? partitionFoldersIn(diskFileSystem, root).filter(isLivePartitionFolder)
    : []
  if (!hasMetadata && folders.length > 0) {
    throw new InvalidArgumentError(`${root} has partitions without metadata`, {
      file: root,
      hint: `adopt all into a new log directory: "kafkats adopt ${shellQuoted(root)} DIR --into NEW"`,
    })
  }
  for (const { name } of sources) {
    const dir = join(root, name)
    if (!existsSync(dir)) continue
    const hasRecords = readdirSync(dir).some(
      (file) => file.endsWith(LOG_SUFFIX) && statSync(join(dir, file)).size > 0,
    )
    if (!hasRecords) continue
    throw new InvalidArgumentError(`${root} has records of ${name} already`, {
      file: dir,
      hint: 'move that partition out of the log directory first, or adopt into a new one',
    })
  }
}

/** @returns what brings back the checkpoints that were there */
function keepCheckpoints(root: string): () => void {
  const before = CHECKPOINTS.map((name) => {
    const path = join(root, name)
    return { path, bytes: existsSync(path) ? readFileSync(path) : undefined }
  })
  return () => {
    for (const { path, bytes } of before) {
      if (bytes === undefined) diskFileSystem.remove(path)
      else replaceFile(diskFileSystem, path, bytes)
    }
  }
}

function mergeCheckpoints(root: string, sources: readonly Source[]): void {
  for (const checkpoint of CHECKPOINTS) {
    const merged = readRootCheckpoint(diskFileSystem, root, checkpoint)
    for (const { name, from } of sources) {
      const offset = from.checkpoints.get(checkpoint)?.get(name)
      if (offset === undefined) merged.delete(name)
      else merged.set(name, offset)
    }
    writeOffsetCheckpoint(diskFileSystem, join(root, checkpoint), merged)
  }
}

/** Topics, with each partition in an epoch above those of its log, and producer ids above all in the logs. */
function changesFor(
  topics: readonly PlannedTopic[],
  logs: LogManager,
  image: MetadataImage,
): MetadataChange[] {
  const changes: MetadataChange[] = []
  for (const { topic, topicId, existed, config, sources, knownPartitions } of topics) {
    const partitionCount = Math.max(knownPartitions, partitionCountOf(topic, logs))
    const configs = new Map(Object.entries(config))
    changes.push(
      existed
        ? { kind: 'create-partitions', topicId, partitionCount }
        : { kind: 'create-topic', name: topic, topicId, partitionCount, configs },
    )
    for (const { name, partition } of sources) {
      const log = logs.logs.get(name)?.log
      // A leader with a lower epoch drops that of the last batch from the checkpoint.
      const written = log && ifReadable(() => lastBatchEpoch(log))
      const reached = Math.max(log?.leaderEpochs.latestEpoch ?? -1, written ?? -1)
      const known = image.topicsById.get(topicId)?.partitions[partition]?.leaderEpoch ?? 0
      if (reached < known) continue
      changes.push({ kind: 'begin-epoch', topicId, partition, leaderEpoch: reached + 1 })
    }
  }
  const nextProducerId = producerIdAbove(logs)
  if (nextProducerId > image.nextProducerId) {
    changes.push({ kind: 'reserve-producer-ids', nextProducerId })
  }
  return changes
}
