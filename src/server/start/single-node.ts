import assert from 'node:assert/strict'
import { statfsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createSecureContext } from 'node:tls'
import { AccessControlList } from '../../internal-topics/metadata/access-control-list.ts'
import { readDamagedMetadata } from '../../internal-topics/metadata/damaged-log.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { performance } from '../../base/platform/timers.ts'
import {
  type BrokerLogs,
  diskFileSystem,
  type FileSystem,
  folderInode,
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
import { adoptFolders, imageOfFolders } from '../metadata/folder-image.ts'
import { METADATA_FOLDER, readMetadataLog } from '../../internal-topics/metadata/log.ts'
import { ReopeningMetadataStore, unlessStillFull } from '../metadata/reopening-metadata-store.ts'
import { MetadataSnapshots } from '../metadata/snapshots.ts'
import { KraftMetadataStore } from '../metadata/kraft-metadata-store.ts'
import { MemoryMetadataStore } from '../metadata/memory-metadata-store.ts'
import type { MetadataStore } from '../../internal-topics/metadata/image.ts'
import { damagedMetadataNotes, metadataNotes, sideFileNotes } from '../metadata/notes.ts'
import { readMetadata } from '../../internal-topics/metadata/read-metadata-image.ts'
import { levelOfRelease } from '../../internal-topics/metadata/releases.ts'
import { ensureFree } from '../network/free-address.ts'
import { SingleNode } from '../nodes.ts'
import { brokerConfigOf, createDispatcher, logOptionsOf } from './common.ts'
import { addedPartitionNotes, formatNotes } from './format-notes.ts'
import { lossText, shortenedText, strayText } from './keep.ts'
import { KEEPING_CONFIG, mirroredGroups, mirroredTopics, mirrorNote } from './kept-mirror.ts'
import { FolderChangedError, openPlanned } from './open.ts'
import { notedEnds, planStart, shortenedLogs } from './plan.ts'
import { lostOffsetsIn, priorLosses, settleLosses } from './prior-losses.ts'
import { takeInLogs, takenInNotes } from './program-logs.ts'
import { retentionNotes } from './retention.ts'
import { openRest, runInBackground } from '../scheduling/background.ts'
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
import { bindListeners, type NamedListener } from '../pending-listener.ts'
import { keepsDeleted, readMirrorState } from '../../internal-topics/placement/mirror-state.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { unappliedOptions } from './unapplied-options.ts'
import {
  ensureWholeNode,
  freeLogNotes,
  refuseClusterDirectory,
  unservedNotes,
} from './whole-node.ts'

const UNKNOWN_TOPICS =
  "the topics' configs are unknown, so retention is off for them, and only compaction was recognized"
/** To start over a directory that others write to. */
const MAX_ATTEMPTS = 3

/** Where the logs are. A broker that only reads serves, in place of `dir`, all log directories of a node, which may be in a bucket or an archive. */
export interface ServedSource {
  readonly fs: FileSystem
  readonly dirs: readonly string[]
}

/** The options of a single node, with those that only `serve` gives. */
export interface SingleNodeOptions extends BrokerOptions, AccessOptions {
  /** Of the first listener; its security protocol by default. */
  readonly listenerName?: string | undefined
  /** The listeners after the first, each with its own security. */
  readonly moreListeners?: readonly NamedListener[] | undefined
  /** After a crash the valid records that follow damage are removed as Kafka removes them, unless more would go than stay. */
  readonly recoversAsKafka?: boolean | undefined
}

/** See `Broker.start`. */
export async function startSingleNode(
  options: SingleNodeOptions,
  source: ServedSource = { fs: diskFileSystem, dirs: [options.dir] },
): Promise<BrokerParts> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await startOnce(options, source)
    } catch (error) {
      if (!(error instanceof FolderChangedError) || attempt === MAX_ATTEMPTS) throw error
    }
  }
}

async function startOnce(
  options: SingleNodeOptions,
  { fs, dirs }: ServedSource,
): Promise<BrokerParts> {
  const readOnly = options.readOnly === true
  const isMirror = !readOnly && readMirrorState(fs, options.dir) !== undefined
  const keepsRecords = isMirror && keepsDeleted(fs, options.dir)
  const config = brokerConfigOf(
    isMirror
      ? { ...options, brokerConfig: { ...options.brokerConfig, ...KEEPING_CONFIG } }
      : options,
  )
  config.appliesDefaultRetention = !isMirror
  const listeners = listenersOf(options)
  for (const { tls } of listeners) if (tls !== undefined) createSecureContext(tls)
  refuseClusterDirectory(fs, options.dir)
  const startedAt = performance.now()
  const registry = registryOptionsOf(options)
  const { nodeId, releaseVersion, topics = {} } = options
  const level = releaseVersion === undefined ? undefined : levelOfRelease(releaseVersion)
  const disk = new BeforeLockFileSystem(fs)
  // Read before the store is opened, so that logs open with their topics' settings.
  const metadataLog = readOnly ? undefined : readMetadataLog(disk, options.dir)
  const node = new NodeLayout(dirs, { fs, stateOf: metadataLog && (() => metadataLog.state) })
  const readable = readOnly
    ? node.metadata
    : { found: readMetadata(options.dir, disk, metadataLog), notes: [], error: undefined }
  const found = readable.found?.image
  // What can be read of a damaged metadata log shows whether the cluster had ACLs.
  const state =
    readable.error === undefined
      ? readable.found?.state
      : ifIntact(() => readDamagedMetadata(fs, node.metadataDir ?? options.dir))
  checkNodeAccess(options, { configs: found?.brokerConfigs, aclCount: state?.accessControl.size })
  for (const { host = DEFAULT_HOST, port = DEFAULT_PORT } of listeners)
    await ensureFree({ host, port })
  if (registry?.port) await ensureFree({ host: options.host ?? DEFAULT_HOST, port: registry.port })
  if (!readOnly) ensureWholeNode(options.dir, node, options.acceptLoss === true)
  // The damaged part may have removed a permission. So the rest counts only where no ACL would let everybody in.
  const isTrusted = found !== undefined || config.boolean('allow.everyone.if.no.acl.found')
  const acls = (isTrusted ? state?.accessControl : undefined) ?? new AccessControlList()
  const authorizer = configuredAuthorizer(config, () => acls)
  let metadata: MetadataStore | undefined
  let isOpen = false
  let onLateFailure: LogManagerOptions['onLateFailure']
  const noConfigs: ReadonlyMap<string, string> = new Map()
  config.useDynamic(() => (metadata?.image ?? found)?.brokerConfigs ?? noConfigs)
  const hasTopic = isMirror ? mirroredTopics(fs, options.dir, found) : undefined
  const logOptions: LogManagerOptions = {
    ...logOptionsOf(config, options),
    fs,
    readOnly,
    toEnd: (partition) => options.toEnd === true || node.isSoleInSync(partition),
    keepsTopic: hasTopic,
    // The start settles lost offsets, and keeps a backup of what it cuts. Later, a log may lose only a torn tail.
    ignoresLostOffsets: true,
    configOf: (topic) =>
      topicProperties(config, (metadata?.image ?? found)?.topicConfigs.get(topic), topic),
    onLateFailure: (name, failure) => onLateFailure?.(name, failure),
  }
  const prior = readOnly
    ? undefined
    : await priorLosses(options.dir, node, options.acceptLoss === true)
  // Refuses a directory before anything of it changes.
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
        prior,
        disk,
      })
  const planned =
    plan &&
    openPlanned(options.dir, plan, {
      logs: logOptions,
      disk,
      backup: options.backup !== false,
    })
  // Read before the logs, which a running broker may be appending to.
  const ends = new Map(readOnly ? dirs.flatMap((dir) => [...notedEnds(dir, fs)]) : [])
  const logs = planned?.logs ?? openToRead(dirs, logOptions)
  const recovered = !logs.wasClosedCleanly && logs.logs.size + logs.offline.size > 0
  try {
    const formatting = readOnly ? [] : formatNotes(fs, options.dir, logs)
    const store: MetadataStore =
      planned === undefined
        ? new MemoryMetadataStore(found ?? imageOfFolders(logs, fs))
        : ReopeningMetadataStore.open(
            {
              open: unlessStillFull(
                (isFirst) =>
                  KraftMetadataStore.openInSteps(options.dir, {
                    fs,
                    permit: isFirst ? plan?.permit : undefined,
                    known: isFirst ? { log: metadataLog } : undefined,
                    folders: () => adoptFolders(planned.logs),
                    minInsyncReplicas: config.topicDefaults['min.insync.replicas'],
                    level,
                    nodeId,
                  }),
                () => freeBytesOf(options.dir),
              ),
              isThere: whileOwn(options.dir),
            },
            found,
          )
    metadata = store
    const hasUnknownTopics = found === undefined && !readOnly && store.image.topics.size > 0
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
    // As in Kafka a new partition has its leader at once: KafkaJS fails if any partition in an answer has none.
    const isLed = (topic: string, partition: number): boolean =>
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
      nodes: new SingleNode(isLed, () => store.image),
      topics: manager,
    })
    const { groups, transactions } = services
    services.topics.onDelete = ({ name }) => {
      replicas.traffic.removed(name)
      return groups.topicsDeleted([name])
    }
    const added = hasUnknownTopics ? addedPartitionNotes(store.image.topics, logs) : []
    const takenIn = planned === undefined ? [] : takeInLogs(store, planned.logs, config)
    const strays = readOnly ? [] : services.topics.reconcile()
    const hadTopics = store.image.topics.size > 0
    const removed = [...(metadataLog?.state.removedTopics.values() ?? [])]
    const deletedTopics = removed.filter((name) => !store.image.topics.has(name))
    createInitialTopics(services, topics)
    const initialTopics = hadTopics ? undefined : topicsToRecreate(store.image)
    isOpen = true
    if (plan && planned && prior && prior.names.size + plan.losses.length > 0) {
      await settleLosses(planned.logs, prior.names).catch((error: unknown) =>
        options.onTaskFailure?.('checkpoint', error),
      )
    }
    const openMs = performance.now() - startedAt
    const interceptors = new Interceptors()
    const bound = await openListeners(listeners, services, { ...options, interceptors })
    groups.start(deletedTopics)
    transactions.start()
    onLateFailure = (name, failure) => {
      if (logs.offline.has(name)) options.onOffline?.(name, failure)
      else replicas.failed(name, failure)
    }
    void openRest(logs)
    const background = BackgroundWork.start({
      logs,
      config,
      readOnly,
      codecs: replicas.codecs,
      snapshots:
        store instanceof ReopeningMetadataStore
          ? new MetadataSnapshots({
              root: options.dir,
              store,
              bytesBetween: config.number('metadata.log.max.record.bytes.between.snapshots'),
              finishDeletions: () => services.topics.finishDeletions(),
            })
          : undefined,
      reopenFailed: function* () {
        // To its end also during a stop, which waits for it.
        if (store instanceof ReopeningMetadataStore && !store.isOpen)
          yield* awaitInSteps(runInBackground(store.retry()))
        if (!(logs instanceof LogManager)) return
        yield* logs.reopenFailedInSteps((key, partition) => {
          groups.reopened(partition)
          replicas.reopened(key)
        })
        yield* services.topics.makeLackingLogs()
      },
      onFailure: options.onTaskFailure,
    })
    const { onClosed } = options
    const notes = [
      ...(prior?.notes ?? []),
      ...formatting,
      ...added,
      ...takenInNotes(takenIn),
      ...metadataNotes(fs, options.dir, readable.found, authorizer !== undefined),
      ...damagedMetadataNotes(readable),
      ...(readOnly ? [...sideFileNotes(fs, logs), ...unservedNotes(node, logs)] : []),
      ...freeLogNotes(fs, dirs),
      ...(readOnly ? shortenedLogs(logs, ends).map(shortenedText) : []),
      ...(hasUnknownTopics ? [UNKNOWN_TOPICS] : []),
      ...(isMirror ? [mirrorNote(keepsRecords)] : []),
      ...unappliedOptions(services, topics),
    ]
    const losses = [
      ...(plan?.losses ?? []).map((loss) => lossText(loss, planned?.kept.get(loss.name))),
      ...(prior?.texts ?? []),
      ...(plan?.shortened ?? [])
        .filter(({ name }) => prior?.names.has(name) !== true)
        .map(shortenedText),
      ...strays.map(strayText),
    ]
    const upcoming = planned === undefined || isMirror ? [] : retentionNotes(planned.logs)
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
      // If only the address was taken, the next start need not recover.
      if (readOnly || isOpen) logs.close({ brokerEpoch: metadata?.brokerEpoch })
    } finally {
      logs.abandon()
    }
    throw error
  }
}

/** {@link checkAccess} for a single node. */
export function checkNodeAccess(options: SingleNodeOptions, stored: StoredAccess): void {
  checkAccess(listenersOf(options, options.listenerName), brokerConfigOf(options), options, stored)
}

function listenersOf(
  options: SingleNodeOptions,
  name: string = securityProtocolOf(options),
): readonly NamedListener[] {
  const { host, port, advertised, tls, sasl, moreListeners = [] } = options
  const first = { host, port, advertised, tls, sasl, name }
  return [first, ...moreListeners]
}

async function openListeners(
  listeners: readonly NamedListener[],
  services: BrokerServices,
  options: BrokerOptions & { readonly interceptors: Interceptors },
): Promise<Pick<BrokerParts, 'dispatcher' | 'listener' | 'moreEntrances'>> {
  const { dir, onFailure, interceptors } = options
  const pending = await bindListeners(listeners, services.config, options)
  try {
    const [first, ...moreEntrances] = pending.map(({ options: listener, serve }) => {
      const own = { ...services, node: { ...services.node, listenerName: listener.name } }
      return serve(createDispatcher(own, { ...listener, dir, onFailure }, { interceptors }))
    })
    assert(first !== undefined)
    return { ...first, moreEntrances }
  } catch (error) {
    await Promise.all(pending.map(({ close }) => close()))
    throw error
  }
}

function openToRead(dirs: readonly string[], options: LogManagerOptions): BrokerLogs {
  const [only, ...others] = dirs
  if (only !== undefined && others.length === 0) return LogManager.open(resolve(only), options)
  // Nothing is created in them and no marker is written, so neither their ids nor the broker's epoch matter.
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

/** Whether the directory of the metadata log is there, and not that of another root at the same path. */
function whileOwn(root: string): () => boolean {
  const inode = folderInode(root)
  return () => folderInode(root) === inode && diskFileSystem.exists(join(root, METADATA_FOLDER))
}
