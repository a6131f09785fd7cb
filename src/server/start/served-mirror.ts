/**
 * Protects the content of a mirror when a broker serves its log directory. A mirror is the copy of
 * a cluster that `kafkats mirror` keeps, and may be the only backup, so the topics and groups that
 * it has copied must not expire.
 */
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { GroupReplay } from '../../kafka/internal-topics/groups/replay.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import {
  hasRegistryBackup,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import type { BrokerLogs, ConfigProperties, FileSystem } from '../../storage/index.ts'

/** The broker config with which no committed offset ever expires. */
export const NO_OFFSET_EXPIRY_CONFIG: ConfigProperties = {
  'offsets.retention.minutes': String(MAX_INT32),
}

/**
 * Returns the note that tells the operator how a mirror is served.
 * @param keepsDeleted whether the mirror keeps data that its cluster has deleted
 */
export function mirrorNote(keepsDeleted: boolean): string {
  const kept = keepsDeleted
    ? 'this mirror keeps what its cluster has deleted, so the topics and groups that it has copied do not expire, are not compacted, and cannot be deleted'
    : 'this is a mirror, so the topics and groups that it has copied do not expire, and are not compacted'
  return `${kept}; other topics expire only by their own configs; "kafkats adopt" makes a copy for an ordinary broker`
}

/**
 * The topics and groups that a mirror has copied, and may have the only copy of. Those that clients
 * add while it is served are not included.
 */
export interface MirroredContent {
  readonly hasTopic: (name: string) => boolean
  readonly hasGroup: (groupId: string) => boolean
}

/**
 * Returns a test for the topics that a mirror has copied. If the mirror has not recorded them, as
 * earlier releases did not, all topics in the directory count.
 */
export function mirroredTopics(
  fs: FileSystem,
  logDir: string,
  image: MetadataImage | undefined,
): MirroredContent['hasTopic'] {
  const state = readMirrorState(fs, logDir)
  // `isComplete` is null in the state of a mirror that has recorded nothing about its runs.
  const isRecorded = typeof state?.isComplete === 'boolean'
  const names = isRecorded ? state.topics.map(({ topic }) => topic) : image?.topics.keys()
  if (names === undefined) return () => true
  const all = new Set([...names, OFFSETS_TOPIC])
  if (hasRegistryBackup(fs, logDir)) all.add(SCHEMAS_TOPIC)
  return (name) => all.has(name)
}

/**
 * Returns a test for the groups that have offsets in copied topics at the start. If the offsets
 * cannot be read, all groups count.
 */
export function mirroredGroups(
  logs: BrokerLogs,
  image: MetadataImage,
  hasTopic: MirroredContent['hasTopic'],
): MirroredContent['hasGroup'] {
  const ids = bestEffort(() => {
    const replay = new GroupReplay()
    for (const partition of image.topics.get(OFFSETS_TOPIC)?.partitions.keys() ?? []) {
      const log = logs.logs.get(`${OFFSETS_TOPIC}-${partition}`)?.log
      for (const batch of log?.uncheckedBatches() ?? []) replay.add(partition, batch)
    }
    const all = replay.groups().map(({ groupId }) => groupId)
    return new Set(all.filter((id) => [...replay.offsets.ofGroup(id).keys()].some(hasTopic)))
  })
  return (groupId) => ids?.has(groupId) ?? true
}
