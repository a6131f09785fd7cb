/**
 * Starts a broker that runs alone, as its own controller. The start checks the settings and the
 * access, and plans the recovery without changing anything (server/start/start-plan.ts). It then
 * locks and opens the logs and the metadata log, creates the services, binds the listeners and
 * starts the background work. A read-only start skips the plan, and keeps its metadata in memory.
 *
 * A mirror is a log directory in which `kafkats mirror` keeps a copy of a cluster
 * (server/start/served-mirror.ts). The plan's permit lists the ends of logs that recovery may cut
 * off (storage/opening/permit.ts).
 */
import assert from 'node:assert/strict'
import { statfsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createSecureContext } from 'node:tls'
import { AccessControlList } from '../../kafka/internal-topics/metadata/access-control-list.ts'
import { readDamagedMetadata } from '../../kafka/internal-topics/metadata/damaged-log.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { performance } from '../../base/platform/timers.ts'
import {
  type BrokerLogs,
  diskFileSystem,
  type FileSystem,
  dirInode,
  hasMounts,
  LogDirectories,
  LogManager,
  type LogManagerOptions,
  BeforeLockFileSystem,
} from '../../storage/index.ts'
import { awaitInSteps } from '../../base/concurrency/steps.ts'
import { BackgroundWork } from '../scheduling/background-work.ts'
import { type AccessOptions, checkAccess, type StoredAccess } from '../security/access.ts'
import { configuredAuthorizer } from '../security/authorizer.ts'
import { type BrokerServices, createServices } from '../services.ts'
import { createInitialTopics } from '../initial-topics.ts'
import { Interceptors } from '../interceptors/interceptors.ts'
import { adoptPartitionDirs, imageOfPartitionDirs } from '../metadata/derived-topics.ts'
import {
  METADATA_DIR_NAME,
  readMetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { ReopeningMetadataStore, unlessStillFull } from '../metadata/reopening-metadata-store.ts'
import { MetadataSnapshots } from '../metadata/snapshots.ts'
import { KraftMetadataStore } from '../metadata/kraft-metadata-store.ts'
import { MemoryMetadataStore } from '../metadata/memory-metadata-store.ts'
import type { MetadataStore } from '../../kafka/internal-topics/metadata/image.ts'
import { damagedMetadataNotes, metadataNotes, sideFileNotes } from '../metadata/notes.ts'
import { readMetadata } from '../../kafka/internal-topics/metadata/read-metadata-image.ts'
import { levelOfRelease } from '../../kafka/internal-topics/metadata/releases.ts'
import { ensureAddressIsFree } from '../network/free-address.ts'
import { SingleNode } from '../nodes.ts'
import { brokerConfigOf, createDispatcher, logOptionsOf } from './common.ts'
import { addedPartitionNotes, formatNotes } from './format-notes.ts'
import { lossText, shortenedText, strayText } from './loss-backups.ts'
import {
  NO_OFFSET_EXPIRY_CONFIG,
  mirroredGroups,
  mirroredTopics,
  mirrorNote,
} from './served-mirror.ts'
import { LogDirChangedError, openPlanned } from './open-planned.ts'
import { checkpointedEnds, planStart, shortenedLogs } from './start-plan.ts'
import { lostOffsetsIn, priorLosses, checkpointAcceptedLosses } from './prior-losses.ts'
import { registerProgramLogs, registeredLogNotes } from './program-logs.ts'
import { retentionNotes } from './retention.ts'
import { openRemainingLogs, runInBackground } from '../scheduling/background.ts'
import { registryOptionsOf } from '../registry/options.ts'
import { ProducerIdManager } from '../replicas/producer-id-manager.ts'
import { loadMountedProducers } from '../replicas/background-scans.ts'
import { ReplicaManager } from '../replicas/replica-manager.ts'
import { securityProtocolOf } from '../security/protocol.ts'
import { topicsToRecreate } from '../testing/reset.ts'
import { TopicManager, topicProperties } from '../topics/topic-manager.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { BrokerParts } from '../broker-parts.ts'
import { DEFAULT_HOST, DEFAULT_PORT } from '../listen.ts'
import { bindListeners, type ListenerSpec } from '../pending-listener.ts'
import {
  keepsDeletedRecords,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { unappliedOptions } from './unapplied-options.ts'
import {
  ensureWholeNode,
  freelyNamedLogNotes,
  refuseClusterDirectory,
  unservedNotes,
} from './whole-node.ts'

const UNKNOWN_TOPICS =
  "the topics' configs are unknown, so retention is off for them, and only compaction was recognized"
/**
 * How often the start is tried if another process writes to the directory between the plan and the
 * lock.
 */
const MAX_ATTEMPTS = 3

/**
 * The file system and the log directories to serve, in place of the option `dir`. A read-only
 * broker may serve all log directories of a node, which may be in a bucket or an archive.
 */
export interface ServedSource {
  readonly fs: FileSystem
  readonly dirs: readonly string[]
}

/** The options of a single node, including those that only `kafkats serve` sets. */
export interface SingleNodeOptions extends BrokerOptions, AccessOptions {
  /** The name of the first listener. The default is its security protocol. */
  readonly listenerName?: string | undefined
  /** The listeners after the first, each with its own security settings. */
  readonly moreListeners?: readonly ListenerSpec[] | undefined
  /**
   * Whether recovery removes the valid records that follow damage, as Kafka does, even without
   * `acceptLoss`. The start is still refused if more would be removed than kept.
   */
  readonly recoversAsKafka?: boolean | undefined
}

/** Starts the components of a single-node broker, for `Broker.start`. */
export async function startSingleNode(
  options: SingleNodeOptions,
  source: ServedSource = { fs: diskFileSystem, dirs: [options.dir] },
): Promise<BrokerParts> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await startOnce(options, source)
    } catch (error) {
      if (!(error instanceof LogDirChangedError) || attempt === MAX_ATTEMPTS) throw error
    }
  }
}

async function startOnce(
  options: SingleNodeOptions,
  { fs, dirs }: ServedSource,
): Promise<BrokerParts> {
  const readOnly = options.readOnly === true
  const isMirror = !readOnly && readMirrorState(fs, options.dir) !== undefined
  const keepsRecords = isMirror && keepsDeletedRecords(fs, options.dir)
  const config = brokerConfigOf(
    isMirror
      ? { ...options, brokerConfig: { ...options.brokerConfig, ...NO_OFFSET_EXPIRY_CONFIG } }
      : options,
  )
  config.appliesDefaultRetention = !isMirror
  const listeners = listenersOf(options)
  // The result is not needed: this throws for an invalid certificate or key before anything is
  // changed.
  for (const { tls } of listeners) if (tls !== undefined) createSecureContext(tls)
  refuseClusterDirectory(fs, options.dir)
  const startedAt = performance.now()
  const registry = registryOptionsOf(options)
  const { nodeId, releaseVersion, topics = {} } = options
  const level = releaseVersion === undefined ? undefined : levelOfRelease(releaseVersion)
  // This wrapper refuses changes and remembers what was read, so that another process's writes are
  // found once the lock is taken.
  const disk = new BeforeLockFileSystem(fs)
  // The metadata is read before its store is opened, so that the logs open with their topics'
  // configs.
  const metadataLog = readOnly ? undefined : readMetadataLog(disk, options.dir)
  const node = new NodeLayout(dirs, { fs, stateOf: metadataLog && (() => metadataLog.state) })
  const metadataResult = readOnly
    ? node.metadata
    : { found: readMetadata(options.dir, disk, metadataLog), notes: [], error: undefined }
  const storedImage = metadataResult.found?.image
  // The readable part of a damaged metadata log still shows whether the cluster had ACLs.
  const state =
    metadataResult.error === undefined
      ? metadataResult.found?.state
      : ifIntact(() => readDamagedMetadata(fs, node.metadataDir ?? options.dir))
  checkNodeAccess(options, {
    configs: storedImage?.brokerConfigs,
    aclCount: state?.accessControl.size,
  })
  for (const { host = DEFAULT_HOST, port = DEFAULT_PORT } of listeners)
    await ensureAddressIsFree({ host, port })
  if (registry?.port)
    await ensureAddressIsFree({ host: options.host ?? DEFAULT_HOST, port: registry.port })
  if (!readOnly) ensureWholeNode(options.dir, node, options.acceptLoss === true)
  // The damaged part of a metadata log may have revoked a permission. Its readable ACLs are
  // therefore used only if having none would let everybody in.
  const usesStoredAcls =
    storedImage !== undefined || config.boolean('allow.everyone.if.no.acl.found')
  const acls = (usesStoredAcls ? state?.accessControl : undefined) ?? new AccessControlList()
  const authorizer = configuredAuthorizer(config, () => acls)
  let metadata: MetadataStore | undefined
  // Whether the logs and the topics are ready, so that the logs can be closed cleanly if a later
  // step fails.
  let areLogsReady = false
  let onLateFailure: LogManagerOptions['onLateFailure']
  const noConfigs: ReadonlyMap<string, string> = new Map()
  config.useDynamic(() => (metadata?.image ?? storedImage)?.brokerConfigs ?? noConfigs)
  const hasTopic = isMirror ? mirroredTopics(fs, options.dir, storedImage) : undefined
  const logOptions: LogManagerOptions = {
    ...logOptionsOf(config, options),
    fs,
    readOnly,
    // The records of a partition's only in-sync replica are all committed, so they are served up to
    // the log end.
    toEnd: (partition) => options.toEnd === true || node.isSoleInSync(partition),
    keepsTopic: hasTopic,
    // The start itself deals with lost offsets, and backs up what it cuts. A log that is opened
    // later may lose only a torn tail.
    ignoresLostOffsets: true,
    configOf: (topic) =>
      topicProperties(config, (metadata?.image ?? storedImage)?.topicConfigs.get(topic), topic),
    onLateFailure: (name, failure) => onLateFailure?.(name, failure),
  }
  const earlierLosses = readOnly
    ? undefined
    : await priorLosses(options.dir, node, options.acceptLoss === true)
  // The plan refuses an unsuitable directory before anything in it changes.
  const plan = readOnly
    ? undefined
    : planStart(options.dir, {
        config,
        metadataLog,
        logs: logOptions,
        level,
        nodeId,
        topics,
        acceptLoss: options.acceptLoss === true,
        recoversAsKafka: options.recoversAsKafka === true,
        prior: earlierLosses,
        disk,
      })
  const plannedOpening =
    plan &&
    openPlanned(options.dir, plan, {
      logs: logOptions,
      disk,
      backup: options.backup !== false,
    })
  // The checkpoints are read before the logs, because a running broker may be appending to those.
  const ends = new Map(readOnly ? dirs.flatMap((dir) => [...checkpointedEnds(dir, fs)]) : [])
  const logs = plannedOpening?.logs ?? openToRead(dirs, logOptions)
  const recovered = !logs.wasClosedCleanly && logs.logs.size + logs.offline.size > 0
  try {
    const formattingNotes = readOnly ? [] : formatNotes(fs, options.dir, logs)
    // A read-only broker keeps its metadata in memory. A writable one can use the plan's permit and
    // the log that was read above only at the first opening, and not when it reopens the log after
    // a failure.
    const store: MetadataStore =
      plannedOpening === undefined
        ? new MemoryMetadataStore(storedImage ?? imageOfPartitionDirs(logs, fs))
        : ReopeningMetadataStore.open(
            {
              open: unlessStillFull(
                (isFirst) =>
                  KraftMetadataStore.openInSteps(options.dir, {
                    fs,
                    permit: isFirst ? plan?.permit : undefined,
                    known: isFirst ? { log: metadataLog } : undefined,
                    deriveTopics: () => adoptPartitionDirs(plannedOpening.logs),
                    minInsyncReplicas: config.topicDefaults['min.insync.replicas'],
                    level,
                    nodeId,
                  }),
                () => freeBytesOf(options.dir),
              ),
              dirExists: metadataDirCheck(options.dir),
            },
            storedImage,
          )
    metadata = store
    const hasUnknownTopics = storedImage === undefined && !readOnly && store.image.topics.size > 0
    // The topics were derived from the directory names only now, so their logs were opened without
    // their configs.
    if (hasUnknownTopics) {
      for (const [topic, configs] of store.image.topicConfigs) {
        logs.updateConfig(topic, topicProperties(config, configs, topic))
      }
    }
    const replicas = new ReplicaManager(logs, () => store.image, options.onWritability)
    replicas.onRemoteFailure = ({ key }, error) => options.onTaskFailure?.(key, error)
    if (readOnly && options.acceptLoss !== true)
      replicas.lostOffsets = await lostOffsetsIn(node, (...lost) =>
        options.onTaskFailure?.(...lost),
      )
    replicas.hasMounts = hasMounts(fs)
    if (replicas.hasMounts) loadMountedProducers(logs.opened.values())
    const producerIds = new ProducerIdManager(store, readOnly ? [] : logs.opened.values())
    const manager = new TopicManager({ metadata: store, logs, replicas, config })
    // As in Kafka, a new partition has a leader immediately, because KafkaJS fails if any partition
    // in a response has none.
    const hasLeader = (topic: string, partition: number): boolean =>
      replicas.isAvailable(topic, partition) || (!readOnly && manager.isChanging(topic, partition))
    const services = createServices(options, {
      authorizer,
      config,
      listeners: listenersOf(options, options.listenerName),
      logs,
      replicas,
      producerIds,
      keepsRecords,
      mirrored:
        keepsRecords && hasTopic
          ? { hasTopic, hasGroup: mirroredGroups(logs, store.image, hasTopic) }
          : undefined,
      metadata: store,
      node: { roles: 'broker,controller', listenerName: securityProtocolOf(options) },
      nodes: new SingleNode(hasLeader, () => store.image),
      topics: manager,
    })
    const { groups, shares, transactions } = services
    services.topics.onDelete = function* (topic) {
      replicas.traffic.removed(topic.name)
      yield* groups.topicsDeleted([topic.name])
      yield* shares?.topicDeleted(topic) ?? []
    }
    const emptyPartitionNotes = hasUnknownTopics
      ? addedPartitionNotes(store.image.topics, logs)
      : []
    // Logs that a program has added are registered first, because `reconcile` would otherwise
    // rename them as strays.
    const registeredPartitions =
      plannedOpening === undefined ? [] : registerProgramLogs(store, plannedOpening.logs, config)
    const strays = readOnly ? [] : services.topics.reconcile()
    const hadTopics = store.image.topics.size > 0
    const removed = [...(metadataLog?.state.removedTopics.values() ?? [])]
    const deletedTopics = removed.filter((name) => !store.image.topics.has(name))
    createInitialTopics(services, topics)
    const initialTopics = hadTopics ? undefined : topicsToRecreate(store.image)
    areLogsReady = true
    // After a loss the checkpoints are written at once, so that a start after a kill does not
    // report the loss again.
    if (
      plan &&
      plannedOpening &&
      earlierLosses &&
      earlierLosses.names.size + plan.losses.length > 0
    ) {
      await checkpointAcceptedLosses(plannedOpening.logs, earlierLosses.names).catch(
        (error: unknown) => options.onTaskFailure?.('checkpoint', error),
      )
    }
    const openMs = performance.now() - startedAt
    const interceptors = new Interceptors()
    const bound = await openListeners(listeners, services, { ...options, interceptors })
    groups.start(deletedTopics)
    shares?.start(isMirror)
    transactions.start()
    onLateFailure = (name, failure) => {
      if (logs.offline.has(name)) options.onOffline?.(name, failure)
      else replicas.failed(name, failure)
    }
    void openRemainingLogs(logs)
    const background = BackgroundWork.start({
      logs,
      config,
      readOnly,
      codecs: replicas.codecs,
      snapshots:
        store instanceof ReopeningMetadataStore
          ? new MetadataSnapshots({
              logDir: options.dir,
              store,
              bytesBetween: config.number('metadata.log.max.record.bytes.between.snapshots'),
              finishDeletions: () => services.topics.finishDeletions(),
            })
          : undefined,
      reopenFailed: function* () {
        // The retry runs to its end even during a stop, which waits for it.
        if (store instanceof ReopeningMetadataStore && !store.isOpen)
          yield* awaitInSteps(runInBackground(store.retry()))
        if (!(logs instanceof LogManager)) return
        yield* logs.reopenFailedInSteps((key, partition) => {
          groups.reopened(partition)
          shares?.reopened(partition)
          replicas.reopened(key)
        })
        yield* services.topics.createMissingLogs()
      },
      onFailure: options.onTaskFailure,
    })
    const { onClosed } = options
    const notes = [
      ...(earlierLosses?.notes ?? []),
      ...formattingNotes,
      ...emptyPartitionNotes,
      ...registeredLogNotes(registeredPartitions),
      ...metadataNotes(fs, options.dir, metadataResult.found, authorizer !== undefined),
      ...damagedMetadataNotes(metadataResult),
      ...(readOnly ? [...sideFileNotes(fs, logs), ...unservedNotes(node, logs)] : []),
      ...freelyNamedLogNotes(fs, dirs),
      ...(readOnly ? shortenedLogs(logs, ends).map(shortenedText) : []),
      ...(hasUnknownTopics ? [UNKNOWN_TOPICS] : []),
      ...(isMirror ? [mirrorNote(keepsRecords)] : []),
      ...unappliedOptions(services, topics),
    ]
    const losses = [
      ...(plan?.losses ?? []).map((loss) =>
        lossText(loss, plannedOpening?.backupDirs.get(loss.name)),
      ),
      ...(earlierLosses?.texts ?? []),
      ...(plan?.shortened ?? [])
        .filter(({ name }) => earlierLosses?.names.has(name) !== true)
        .map(shortenedText),
      ...strays.map(strayText),
    ]
    const upcoming =
      plannedOpening === undefined || isMirror ? [] : retentionNotes(plannedOpening.logs)
    return {
      services,
      logs,
      ...bound,
      background,
      interceptors,
      openMs,
      recovered,
      notes,
      losses,
      upcoming,
      initialTopics,
      onClosed,
    }
  } catch (error) {
    try {
      metadata?.close()
      // If only binding the address failed, close the logs cleanly, so that the next start need not
      // recover them.
      if (readOnly || areLogsReady) logs.close({ brokerEpoch: metadata?.brokerEpoch })
    } finally {
      logs.abandon()
    }
    throw error
  }
}

/** Runs {@link checkAccess} for a single node. */
export function checkNodeAccess(options: SingleNodeOptions, stored: StoredAccess): void {
  checkAccess(listenersOf(options, options.listenerName), brokerConfigOf(options), options, stored)
}

function listenersOf(
  options: SingleNodeOptions,
  name: string = securityProtocolOf(options),
): readonly ListenerSpec[] {
  const { host, port, advertised, tls, sasl, moreListeners = [] } = options
  const first = { host, port, advertised, tls, sasl, name }
  return [first, ...moreListeners]
}

async function openListeners(
  listeners: readonly ListenerSpec[],
  services: BrokerServices,
  options: BrokerOptions & { readonly interceptors: Interceptors },
): Promise<Pick<BrokerParts, 'dispatcher' | 'listener' | 'otherListeners'>> {
  const { dir, onFailure, interceptors } = options
  const pending = await bindListeners(listeners, services.config, options)
  try {
    const [first, ...otherListeners] = pending.map(({ options: listener, serve }) => {
      const own = { ...services, node: { ...services.node, listenerName: listener.name } }
      return serve(createDispatcher(own, { ...listener, dir, onFailure }, { interceptors }))
    })
    assert(first !== undefined)
    return { ...first, otherListeners }
  } catch (error) {
    await Promise.all(pending.map(({ close }) => close()))
    throw error
  }
}

function openToRead(dirs: readonly string[], options: LogManagerOptions): BrokerLogs {
  const [only, ...others] = dirs
  if (only !== undefined && others.length === 0) return LogManager.open(resolve(only), options)
  // A read-only broker creates nothing and writes no marker, so neither the directory ids nor the
  // broker epoch matter.
  return LogDirectories.open(
    dirs.map((path) => ({ path, directoryId: path })),
    options,
    -1n,
  )
}

function freeBytesOf(dir: string): number | undefined {
  try {
    const { bfree, bsize } = statfsSync(dir)
    return bfree * bsize
  } catch {
    return undefined
  }
}

/**
 * Returns a test of whether the metadata log's directory still exists, and the log directory has
 * not been replaced by another at the same path.
 */
function metadataDirCheck(logDir: string): () => boolean {
  const inode = dirInode(logDir)
  return () => dirInode(logDir) === inode && diskFileSystem.exists(join(logDir, METADATA_DIR_NAME))
}
