import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { GroupReplay } from '../../internal-topics/groups/replay.ts'
import { OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { readMirrorState } from '../../internal-topics/placement/mirror-state.ts'
import type { BrokerLogs, ConfigProperties, FileSystem } from '../../storage/index.ts'

/** With this config no committed offset expires. */
export const KEEPING_CONFIG: ConfigProperties = { 'offsets.retention.minutes': String(MAX_INT32) }

/** @param keepsDeleted the mirror has what its cluster has deleted */
export function mirrorNote(keepsDeleted: boolean): string {
  const kept = keepsDeleted
    ? 'this mirror keeps what its cluster has deleted, so the topics and groups that it has copied do not expire, are not compacted, and cannot be deleted'
    : 'this is a mirror, so the topics and groups that it has copied do not expire, and are not compacted'
  return `${kept}; other topics expire only by their own configs; "kafkats adopt" makes a copy for an ordinary broker`
}

/** What a mirror has copied, and may have the only copy of. What clients add while it is served is theirs. */
export interface MirroredContent {
  readonly hasTopic: (name: string) => boolean
  readonly hasGroup: (groupId: string) => boolean
}

/** Tells the topics that a mirror has copied. If it has not recorded them, as in an earlier release, all that it has count. */
export function mirroredTopics(
  fs: FileSystem,
  root: string,
  image: MetadataImage | undefined,
): MirroredContent['hasTopic'] {
  const state = readMirrorState(fs, root)
  const isRecorded = typeof state?.isComplete === 'boolean'
  const names = isRecorded ? state.topics.map(({ topic }) => topic) : image?.topics.keys()
  if (names === undefined) return () => true
  const all = new Set([...names, OFFSETS_TOPIC])
  return (name) => all.has(name)
}

/** Tells the groups that have offsets in copied topics at the start. If the offsets cannot be read, all groups count. */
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
