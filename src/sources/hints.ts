import { basename, dirname } from 'node:path'
import { CorruptBatchError, type KafkatsError } from '../base/errors.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { diskFileSystem, isFolder, parsePartitionFolder } from '../storage/index.ts'
import { ifReadable } from '../base/machine-failure.ts'
import { devNull } from 'node:os'
import { hasWindowsShell } from '../base/platform/user.ts'

/** The flag of a hint that knows of no other replica. */
export const FROM_ANY_REPLICA = '--from REPLICA'

/** What to do where a whole segment is lost. */
export const REFILL_HINT = '"kafkats recover --from REPLICA" repairs it from a replica or a backup'

/** What to do where a partition directory is lost. */
export const REBUILD_HINT =
  'before the broker starts, rebuild it with "kafkats recover --from REPLICA"'

/** What to do where records are lost. */
export const FROM_REPLICA_HINT = `${REFILL_HINT}; without one, copy all that can be read with "kafkats recover --salvage DIR"`

/** What happens to the log directory of a broker with ZooKeeper after a switch to KRaft. */
export const KRAFT_WARNING =
  'without a migration, a broker in KRaft mode, such as Kafka 4, would rename all partitions as strays'

/** Kafka's first retention check comes after `log.initial.task.delay.ms`, 30 seconds by default. */
export const EXPIRY_HINT =
  'to keep them, start the broker with log.initial.task.delay.ms=86400000, and raise retention.ms of the topics within that day'

/** Damage whose hint is to repair it with {@link FROM_ANY_REPLICA}. */
export class RefillableError extends CorruptBatchError {
  override readonly name = 'CorruptBatchError'
}

/** The errors whose hints name the other replicas already. An error can be shown more than once. */
const namingReplicas = new WeakSet<KafkatsError>()

/** Adds the hint that names the other replicas, once. It replaces a hint that knows of none. */
export function withReplicaHint(error: KafkatsError, hint: string | undefined): KafkatsError {
  if (hint === undefined || namingReplicas.has(error)) return error
  namingReplicas.add(error)
  const kept = error instanceof RefillableError ? undefined : error.hint
  return Object.assign(error, { hint: kept === undefined ? hint : `${kept}; ${hint}` })
}

/** Commands of a hint that name no directory; of a cluster it is not known. */
const BARE = /"kafkats (recover|reindex|verify)((?: --[^"]*)?)"(?! on the directory of)/g

/**
 * A hint whose commands can be pasted: where they name no directory they get that of `file`, which is a partition directory, or a file in one or
 * in a log directory.
 */
export function hintFor(file: string, hint: string): string {
  if (hint.search(BARE) === -1) return hint
  const isOwn = parsePartitionFolder(basename(file)) !== undefined || isDirectory(file)
  const folder = isOwn ? file : dirname(file)
  return hint.replace(
    BARE,
    (_, command: string, flags: string) => `"kafkats ${command} ${shellQuoted(folder)}${flags}"`,
  )
}

/** A copy of a partition may have any name. */
function isDirectory(path: string): boolean {
  return ifReadable(() => isFolder(diskFileSystem, path)) === true
}

/** The command that writes the marker of a transaction, without its `--commit` or `--abort`. */
export function markerCommand(dir: string, producerId: bigint, producerEpoch: number): string {
  const noInput = hasWindowsShell() ? devNull : '/dev/null'
  return `kafkats append ${shellQuoted(dir)} ${noInput} --transactional --producer-id ${producerId} --producer-epoch ${producerEpoch}`
}
