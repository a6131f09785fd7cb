/**
 * Does the work of `kafkats adopt`. An adoption copies partition directories (the sources) into a
 * log directory (the destination), and registers them in its metadata log, so that a broker serves
 * them.
 *
 * It first plans the topics and recovers the logs in memory, as a trial (server/adopt/trial.ts). It
 * then copies the files under temporary names, renames the copies into place and writes the
 * metadata. A journal (storage/journal/journal.ts) lets a killed adoption be rolled back.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { InvalidArgumentError, PartitionLockedError } from '../../base/errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import { correctedDirName } from '../../kafka/internal-topics/misnamed-partition-dir.ts'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { readMetadata } from '../../kafka/internal-topics/metadata/read-metadata-image.ts'
import { releaseOfLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  type ConfigProperties,
  diskFileSystem,
  type FileSystem,
  isLivePartitionDir,
  isOfBrokerGroup,
  lockLogDir,
  type Log,
  LOG_SUFFIX,
  logFileName,
  LogManager,
  makeDurableDirectory,
  NewPartitions,
  originOf,
  SourceReaders,
  partitionDirName,
  readLogDirCheckpoint,
  removeTree,
  replaceFile,
  tryRemoveTree,
  writeOffsetCheckpoint,
} from '../../storage/index.ts'
import { KraftMetadataStore } from '../metadata/kraft-metadata-store.ts'
import { type ArrivingTopic, registrationOf } from '../metadata/registration.ts'
import { planAdoptedConfigs, type PlannedConfigs } from './configs.ts'
import { renewOffsets } from './renew-offsets.ts'
import {
  CHECKPOINTS,
  type AdoptionSource,
  type AdoptionSourceOptions,
  adoptionSourcesOf,
} from './source.ts'
import { type OnRefused, tryLogs } from './trial.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { createRegisteredPartitions } from '../../kafka/internal-topics/placement/create-registered-partitions.ts'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { ensureWholeNode } from '../start/whole-node.ts'
import type { PreviousRetention } from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { StoredAccess } from '../security/access.ts'
import { aclNotes, aclsToAdopt } from './acls.ts'
import { copyFiles } from './copy-partition.ts'
import { rollBackKilledAdoption, legacyStagingDirOf } from './unfinished.ts'
import { type CopiedDamage, damageNote, ensureNoDamage, findDamage } from './wrong-checksums.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { plannedLevel, sourceLevel, wantedNode } from './node-identity.ts'
import { partitionDirsIn } from '../../kafka/internal-topics/placement/node-log-dirs.ts'

export interface AdoptOptions {
  /** Configs for all adopted topics. They override the configs that the topics had. */
  readonly config?: ConfigProperties | undefined
  /** Whether to hard-link the `.log` files of closed segments instead of copying them. */
  readonly link?: boolean | undefined
  /**
   * The Kafka release whose `metadata.version` a new log directory gets. The default is that of the
   * sources, or else the newest.
   */
  readonly releaseVersion?: string | undefined
  /** The `node.id` of a new log directory, by default 1. An existing one must already have it. */
  readonly nodeId?: number | undefined
  /**
   * The cluster id of a new log directory, by default a random one. An existing one must already
   * have it.
   */
  readonly clusterId?: string | undefined
  /**
   * Whether to adopt a partition even if it has a wrong checksum, or if recovery removes valid
   * records that follow damage.
   */
  readonly acceptLoss?: boolean | undefined
  /**
   * Receives notes for the user, such as that the metadata of a source is damaged and was skipped.
   */
  readonly onNote?: ((text: string) => void) | undefined
  /**
   * Receives each partition whose log cannot be opened, while the others are adopted. Without this
   * callback the error is thrown, and nothing is adopted.
   */
  readonly onRefused?: OnRefused | undefined
  /**
   * Receives the broker configs and the number of ACLs that the destination will have, before
   * anything is written. It may throw to refuse the adoption.
   * @internal
   */
  readonly onPlanned?: ((access: StoredAccess) => void) | undefined
  /**
   * Called after the copies' logs are closed, while the journal still marks the adoption as
   * unfinished. It may add empty segments to the copies.
   * @internal
   */
  readonly beforeFinish?: ((adoption: Adoption) => void) | undefined
}

export interface AdoptedPartition {
  readonly partition: string
  /** The display path of the source partition directory. */
  readonly from: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** The number of valid records that the copy lacks, because they followed damage. */
  readonly recordsRemoved: number
  /** The data that recovery removed from the copy, one sentence per loss. */
  readonly lost: readonly string[]
}

export interface AdoptedTopic {
  readonly topic: string
  readonly topicId: string
  /** Whether the destination already had the topic. */
  readonly existed: boolean
  /** The topic's own configs after the adoption. */
  readonly config: Readonly<Record<string, string>>
  /**
   * The retention limits that were turned off, with their previous values. Null stands for the
   * brokers' default.
   */
  readonly retention: PreviousRetention
  /** Whether the topic's original configs are unknown. */
  readonly hadUnknownConfig: boolean
}

/** The settings that a Kafka node must match to start on the destination. */
export interface AdoptingNode {
  readonly nodeId: number
  readonly clusterId: string
  /** The oldest Kafka release that starts on the log directory, as `--release-version` takes it. */
  readonly releaseVersion: string
}

/** The result of an adoption. */
export interface Adoption {
  readonly root: string
  /** The identity of the destination. It is absent if nothing was adopted. */
  readonly node?: AdoptingNode
  readonly topics: readonly AdoptedTopic[]
  readonly partitions: readonly AdoptedPartition[]
}

interface PlannedTopic extends AdoptedTopic, PlannedConfigs {
  readonly sources: readonly AdoptionSource[]
  /**
   * The number of partitions that a new topic had in its source cluster, or 0 if that is unknown.
   */
  readonly knownPartitions: number
}

/**
 * Copies partitions into a log directory, which is created if it is missing, and makes topics of
 * them. They get topic ids, leader epochs above those in the logs, and checkpoints, and their
 * producer ids are not handed out again. The sources are only read. This also turns the log
 * directory of a ZooKeeper-based broker, or of one node of a larger cluster, into that of a single
 * node.
 *
 * Retention is turned off for the adopted topics, and the offsets of groups count as committed at
 * the time of the adoption, because a broker would otherwise delete old data at once.
 *
 * The generator yields once for each file that it copies. Nothing is written before the first
 * yield, and an error that is thrown into the generator undoes everything.
 * @param dirs the partition directories to adopt
 * @throws LossNotAcceptedError if valid records would be lost or a batch is damaged, and
 * KafkatsError if the log directory cannot be written or already has one of the partitions; nothing
 * is changed
 */
export function* adoptInSteps(
  fs: FileSystem,
  dirs: readonly string[],
  logDir: string,
  options: AdoptOptions & Pick<AdoptionSourceOptions, 'clusters' | 'logStarts'>,
): Steps<Adoption> {
  const { link = false } = options
  const requestedNode = wantedNode(options)
  const allSources = adoptionSourcesOf(fs, dirs, options)
  if (allSources.length === 0) throw new InvalidArgumentError('there is no partition to adopt')
  rollBackKilledAdoption(logDir, new Set(allSources.map(({ name }) => name)))
  ensureWholeNode(logDir, new NodeLayout([logDir], { fs: diskFileSystem }), false)
  const wanted = { ...requestedNode, level: requestedNode.level ?? sourceLevel(logDir, allSources) }
  const level = plannedLevel(logDir, wanted)
  const { image, state } = readMetadata(logDir, diskFileSystem) ?? {}
  for (const source of allSources) ensureTopicIdMatchesName(source, logDir, image)
  const plannedTopics = planTopics(logDir, allSources, image, options)
  ensureDestinationIsFree(logDir, image !== undefined, allSources)
  for (const topic of plannedTopics) ensureExistingRecordsStay(logDir, topic, image)
  const topicsNeedingKeys = new Set(
    plannedTopics.filter(({ needsKeys }) => needsKeys).map(({ topic }) => topic),
  )
  const configs = new Map(plannedTopics.map((each) => [each.topic, each.config]))
  const configOf = (topic: string): ConfigProperties =>
    configs.get(topic) ?? Object.fromEntries(image?.topicConfigs.get(topic) ?? [])
  const { acceptLoss = false, onRefused } = options
  // The trial leaves out the partitions that it refuses. Its permit lists the log ends that the
  // real recovery may remove.
  const { tried: triedCopies, permit } = tryLogs(allSources, logDir, {
    configOf,
    keyed: topicsNeedingKeys,
    acceptLoss,
    onRefused,
  })
  const passedTrial = ({ name }: AdoptionSource): boolean => triedCopies.has(name)
  const sources = allSources.filter(passedTrial)
  const topics = plannedTopics
    .map((topic) => ({ ...topic, sources: topic.sources.filter(passedTrial) }))
    .filter((topic) => topic.sources.length > 0)
  if (sources.length === 0) return { root: logDir, topics: [], partitions: [] }
  const existingAcls = state && [...state.accessControl.values()]
  const acls = aclsToAdopt(topics, existingAcls, level)
  options.onPlanned?.({
    configs: image?.brokerConfigs,
    aclCount: acls.length + (existingAcls?.length ?? 0),
  })
  yield
  const namesBefore = existsSync(logDir) ? new Set(readdirSync(logDir)) : undefined
  const destinationDirs = sources.map(({ name }) => join(logDir, name))
  const copies = new NewPartitions(diskFileSystem, destinationDirs, { isAdoption: true })
  let restoreCheckpoints = (): void => undefined
  // Whether the renaming of the copies to their final names has begun.
  let isPlaced = false
  let logs: LogManager | undefined
  let store: KraftMetadataStore | undefined
  try {
    makeDurableDirectory(diskFileSystem, logDir)
    // Restrict who may read a new log directory, because its metadata log will hold the configs and
    // the ACLs of the sources.
    if (namesBefore === undefined) new SourceReaders(sources, logDir).limitDirectory(logDir)
    const stagingDirs = yield* stage(copies, logDir, topics, link)
    const damage: CopiedDamage[] = []
    // Linked segments are not checked, because the point of linking is not to read them.
    for (const source of link ? [] : sources) {
      const log = triedCopies.get(source.name)
      const found = log && (yield* findDamage(source, stagingDirs.get(source.name) ?? '', log))
      if (found !== undefined) damage.push(found)
    }
    if (!acceptLoss) ensureNoDamage(damage)
    logs = LogManager.open(logDir, {
      permit,
      alwaysRebuilds: true,
      isSynced: true,
      configOf,
      onLocked: () => {
        ensureDestinationIsFree(logDir, image !== undefined, sources)
        restoreCheckpoints = saveCheckpoints(logDir)
        // Recovery may cut a copy, as it did in the trial, so the journal must allow those sizes.
        for (const [name, { segments }] of triedCopies)
          for (const { baseOffset, size } of segments)
            copies.allowSize(name, logFileName(baseOffset), size)
        isPlaced = true
        copies.place()
        mergeCheckpoints(logDir, sources)
        // Copies of logs that were not closed cleanly need recovery, and the one marker covers all
        // logs of the log directory.
        if (sources.some(({ from }) => !from.wasClosed)) {
          diskFileSystem.remove(join(logDir, CLEAN_SHUTDOWN_NAME))
          diskFileSystem.syncDirectory(logDir)
        }
      },
    })
    // `LogManager.open` takes a log offline if it cannot be opened, but an adoption must then fail
    // as a whole.
    const [failure] = logs.offline.values()
    if (failure !== undefined) throw failure.error
    const now = BigInt(wallClockMs())
    for (const { topic, name } of sources) {
      const log = topic === OFFSETS_TOPIC ? logs.logs.get(name)?.log : undefined
      if (log !== undefined)
        yield* renewOffsets(log, now, level, (bytes) => allowAppend(copies, log, bytes))
    }
    store = KraftMetadataStore.open(logDir, { ...wanted, keepsListeners: true })
    // Register the ACLs and the topics in the metadata log, which makes a broker serve the copies.
    store.apply([
      ...acls.map((entry) => ({ kind: 'add-acl' as const, entry })),
      ...registrationOf(topics.map(toArrivingTopic), logs, store.image),
    ])
    const partitions = sources.map(({ name, dir }) => ({
      ...adoptedPartition(name, originOf(fs, dir).displayPath ?? dir, logs),
      recordsRemoved: triedCopies.get(name)?.records ?? 0,
    }))
    store.close()
    logs.close({ brokerEpoch: store.brokerEpoch })
    const refused = new Set(allSources.filter((each) => !passedTrial(each)).map(({ name }) => name))
    createRegisteredPartitions(diskFileSystem, resolve(logDir), [...triedCopies.keys()], refused)
    const { nodeId, clusterId } = store.image
    const node = { nodeId, clusterId, releaseVersion: releaseOfLevel(level) ?? String(level) }
    const notes = [
      ...damage.map((each) => damageNote(each, logDir)),
      ...aclNotes(acls),
      ...guessedCountNotes(topics, store.image),
    ]
    const adoption = { root: logDir, node, topics: topics.map(summaryOf), partitions }
    options.beforeFinish?.(adoption)
    // This ends the journal. If the process is killed before it, the adoption is rolled back.
    copies.finish()
    copies.close()
    for (const text of notes) options.onNote?.(text)
    return adoption
  } catch (error) {
    store?.abandon()
    logs?.abandon()
    copies.close()
    restoreCheckpoints()
    // If another process has taken the directory meanwhile, its files must stay.
    if (image === undefined && !(error instanceof PartitionLockedError))
      removeNew(logDir, namesBefore)
    else if (isPlaced)
      // The caller is to see the first failure, also if this cleanup fails.
      bestEffort(() =>
        createRegisteredPartitions(diskFileSystem, resolve(logDir), [...triedCopies.keys()]),
      )
    throw error
  }
}

/**
 * Copies the files of the sources into temporary directories, which are later renamed into place.
 * @returns the temporary directory of each copy, by `topic-partition`
 */
function* stage(
  copies: NewPartitions,
  logDir: string,
  topics: readonly PlannedTopic[],
  link: boolean,
): Steps<ReadonlyMap<string, string>> {
  const belongsToBrokerGroup = isOfBrokerGroup(diskFileSystem, logDir)
  const staged = new Map<string, string>()
  const lock = lockLogDir(diskFileSystem, logDir, {})
  try {
    for (const { topicId, sources } of topics)
      for (const source of sources) {
        removeTree(diskFileSystem, legacyStagingDirOf(logDir, source.name))
        const [dir = ''] = copies.begin([join(logDir, source.name)], [source], belongsToBrokerGroup)
        yield* copyFiles(source.fs, source.dir, dir, { topicId, link })
        staged.set(source.name, dir)
      }
  } finally {
    lock.release()
  }
  return staged
}

/**
 * Journals the sizes that the active segment, or a newly rolled one, can have after a batch of
 * `bytes` is appended.
 */
function allowAppend(copies: NewPartitions, log: Log, bytes: number): void {
  const { baseOffset = 0n, size = 0 } = log.segments.at(-1) ?? {}
  copies.allowSize(log.dir, logFileName(baseOffset), size + bytes)
  copies.allowSize(log.dir, logFileName(log.logEndOffset), bytes)
  copies.writeJournal()
}

/**
 * Returns a warning about topics whose partition count is a guess. Without metadata, the highest
 * adopted partition gives the count, and a gap below it shows that the sources are not the whole
 * topic.
 */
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

/**
 * Removes everything that a failed adoption has created in the log directory.
 * @param namesBefore the directory's entries before the adoption; undefined if the directory itself
 * is new
 */
function removeNew(logDir: string, namesBefore: ReadonlySet<string> | undefined): void {
  // The adoption created the directory, so all of it is removed.
  if (namesBefore === undefined) return tryRemoveTree(diskFileSystem, logDir)
  for (const name of readdirSync(logDir)) {
    if (!namesBefore.has(name)) tryRemoveTree(diskFileSystem, join(logDir, name))
  }
}

/**
 * Checks that a source's topic id does not belong to a topic of another name than its directory
 * has.
 * @throws InvalidArgumentError if it does, because the records would get into the wrong topic
 */
function ensureTopicIdMatchesName(
  { dir, topic, topicId, from }: AdoptionSource,
  logDir: string,
  image: MetadataImage | undefined,
): void {
  const images = [image, from.image].filter((each) => each !== undefined)
  for (const { topics: byName, topicsById: byId } of images) {
    const right = correctedDirName(basename(dir), topicId, { byName, byId })
    if (right === undefined) continue
    const renamed = join(dirname(dir), right)
    throw new InvalidArgumentError(
      `${dir} has no records of topic ${topic}: its topic id is that of another`,
      {
        file: dir,
        hint: `rename it to ${right}; "kafkats adopt ${shellQuoted(renamed)} --into ${shellQuoted(logDir)}" then takes it`,
      },
    )
  }
}

function summaryOf(planned: PlannedTopic): AdoptedTopic {
  const { topic, topicId, existed, config, retention, hadUnknownConfig } = planned
  return { topic, topicId, existed, config, retention, hadUnknownConfig }
}

function toArrivingTopic({
  topic,
  topicId,
  config,
  sources,
  knownPartitions,
}: PlannedTopic): ArrivingTopic {
  const partitions = sources.map(({ partition }) => partition)
  return { topic, topicId, configs: config, partitions, minPartitionCount: knownPartitions }
}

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

/** Groups the sources by topic, and chooses the id and the configs of each topic. */
function planTopics(
  logDir: string,
  sources: readonly AdoptionSource[],
  image: MetadataImage | undefined,
  options: AdoptOptions,
): PlannedTopic[] {
  const byTopic = new Map<string, AdoptionSource[]>()
  for (const source of sources) {
    const topicSources = byTopic.get(source.topic)
    if (topicSources === undefined) byTopic.set(source.topic, [source])
    else topicSources.push(source)
  }
  const usedTopicIds = new Set(image?.topicsById.keys())
  return Array.from(byTopic, ([topic, topicSources]) => {
    const existing = image?.topics.get(topic)
    const count = Math.max(
      sourcePartitionCount(topic, topicSources),
      ...topicSources.map(({ partition }) => partition + 1),
    )
    // An internal topic may already exist only if it has no records and the same number of
    // partitions, as it has after an adoption that was rolled back.
    const fits = existing?.partitions.length === count && !topicHasRecords(logDir, topic, image)
    if (existing !== undefined && topic.startsWith('__') && !fits) {
      throw new InvalidArgumentError(`the log directory already has ${topic}`, {
        hint: 'groups and transactions can be adopted only into a new log directory; name the partitions of the other topics instead',
      })
    }
    const sourceTopicId = topicSources.find(({ topicId }) => topicId !== undefined)?.topicId
    const isFree = sourceTopicId !== undefined && !usedTopicIds.has(sourceTopicId)
    const topicId = existing?.topicId ?? (isFree ? sourceTopicId : randomUuid())
    // If two topics have the same id, the second is a copy and gets a new id.
    usedTopicIds.add(topicId)
    return {
      topic,
      topicId,
      existed: existing !== undefined,
      ...planAdoptedConfigs(topic, topicSources, image, options),
      sources: topicSources,
      knownPartitions: existing === undefined ? sourcePartitionCount(topic, topicSources) : 0,
    }
  })
}

/**
 * Returns how many partitions a topic had in its source cluster, of which one node may have held
 * only some. The adopted topic keeps that count, so that keys stay in their partitions.
 *
 * Returns 0 if the count is unknown, or if the user adopts only some of the partitions that the
 * source holds. The topic then gets no extra partitions.
 */
function sourcePartitionCount(topic: string, sources: readonly AdoptionSource[]): number {
  const logDirs = [...new Set(sources.map(({ from }) => from))]
  const heldPartitions = new Set(logDirs.flatMap((logDir) => logDir.partitionsOf(topic)))
  if (heldPartitions.size !== sources.length) return 0
  return Math.max(...logDirs.map(({ image }) => image?.topics.get(topic)?.partitions.length ?? 0))
}

/**
 * Checks that the destination can take the sources.
 * @throws InvalidArgumentError if it has records of one of the partitions, or has partitions but no
 * metadata
 */
function ensureDestinationIsFree(
  logDir: string,
  hasMetadata: boolean,
  sources: readonly AdoptionSource[],
): void {
  const partitionDirs = existsSync(logDir)
    ? partitionDirsIn(diskFileSystem, logDir).filter(isLivePartitionDir)
    : []
  // An adoption that was killed may have left an empty metadata log.
  const isData = (name: string): boolean =>
    name !== METADATA_DIR_NAME || hasRecords(join(logDir, name))
  if (!hasMetadata && partitionDirs.some(isData)) {
    throw new InvalidArgumentError(`${logDir} has partitions without metadata`, {
      file: logDir,
      hint: `adopt all into a new log directory: "kafkats adopt ${shellQuoted(logDir)} DIR --into NEW"`,
    })
  }
  for (const { name } of sources) {
    const dir = join(logDir, name)
    if (!hasRecords(dir)) continue
    throw new InvalidArgumentError(`${logDir} has records of ${name} already`, {
      file: dir,
      hint: 'move that partition out of the log directory first, or adopt into a new one',
    })
  }
}

/** @throws InvalidArgumentError if a given config could remove records from the other partitions of an existing topic */
function ensureExistingRecordsStay(
  logDir: string,
  { topic, removalError }: PlannedTopic,
  image: MetadataImage | undefined,
): void {
  if (removalError !== undefined && topicHasRecords(logDir, topic, image)) throw removalError
}

function topicHasRecords(logDir: string, topic: string, image: MetadataImage | undefined): boolean {
  const partitions = image?.topics.get(topic)?.partitions ?? []
  return partitions.some((_, number) => hasRecords(join(logDir, partitionDirName(topic, number))))
}

function hasRecords(dir: string): boolean {
  const isFilled = (file: string): boolean =>
    file.endsWith(LOG_SUFFIX) && statSync(join(dir, file)).size > 0
  return existsSync(dir) && readdirSync(dir).some(isFilled)
}

/**
 * Saves the contents of the log directory's checkpoints, and returns a function that restores them.
 */
function saveCheckpoints(logDir: string): () => void {
  const before = CHECKPOINTS.map((name) => {
    const path = join(logDir, name)
    return { path, bytes: existsSync(path) ? readFileSync(path) : undefined }
  })
  return () => {
    for (const { path, bytes } of before) {
      if (bytes === undefined) diskFileSystem.remove(path)
      else replaceFile(diskFileSystem, path, bytes)
    }
  }
}

/**
 * Writes the offsets of the sources into the destination's checkpoints, and removes the old entries
 * of sources that have none.
 */
function mergeCheckpoints(logDir: string, sources: readonly AdoptionSource[]): void {
  for (const checkpoint of CHECKPOINTS) {
    const merged = readLogDirCheckpoint(diskFileSystem, logDir, checkpoint)
    for (const { name, from } of sources) {
      const offset = from.checkpoints.get(checkpoint)?.get(name)
      if (offset === undefined) merged.delete(name)
      else merged.set(name, offset)
    }
    writeOffsetCheckpoint(diskFileSystem, join(logDir, checkpoint), merged)
  }
}
