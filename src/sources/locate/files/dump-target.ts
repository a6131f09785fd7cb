/**
 * Decides from a file's name whether the `dump` command can print it, and in which format it is
 * read.
 */
import { basename, join } from 'node:path'
import { NotAPartitionError } from '../../../base/errors.ts'
import { QUORUM_STATE_NAME } from '../../../kafka/internal-topics/metadata/quorum-state.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  META_PROPERTIES_NAME,
  offsetOfFileName,
  parseFileName,
  PARTITION_METADATA_NAME,
  type PartitionFileKind,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../../../storage/index.ts'
import { type FilePath, toDisplayText } from '../resolve-path.ts'
import { BOOTSTRAP_NAME } from '../../../kafka/internal-topics/metadata/metadata-log.ts'

/**
 * The format of a file. `properties` stands for the files of names and values: `meta.properties`,
 * `quorum-state` and `.kafka_cleanshutdown`.
 */
export type DumpKind = PartitionFileKind | 'offset-checkpoint' | 'properties'

/** A file that can be dumped. */
export interface DumpTarget {
  /** The path as it was given. */
  readonly path: string
  /** The last part of the path. */
  readonly name: string
  readonly kind: DumpKind
  /** The offset in the file's name, or undefined if the name has none. */
  readonly baseOffset: bigint | undefined
}

const OFFSET_CHECKPOINTS = new Set([
  CLEANER_OFFSET_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
])

const PROPERTIES = new Set([META_PROPERTIES_NAME, QUORUM_STATE_NAME, CLEAN_SHUTDOWN_NAME])

/** The names of Kafka's files that have no offset in them. */
export const FIXED_NAMES: readonly string[] = [
  ...OFFSET_CHECKPOINTS,
  ...PROPERTIES,
  LEADER_EPOCH_CHECKPOINT_NAME,
  PARTITION_METADATA_NAME,
  BOOTSTRAP_NAME,
]

const KIND_OF_TYPE: Readonly<Record<string, DumpKind>> = {
  log: 'log',
  index: 'offset-index',
  timeindex: 'time-index',
  txnindex: 'txn-index',
  snapshot: 'snapshot',
  checkpoint: 'kraft-snapshot',
}

/**
 * Identifies a file by its name, which may be less strict than the names that Kafka writes:
 * `copy-of.log` is a log, and `bootstrap.checkpoint` is a KRaft snapshot. Returns undefined for any
 * other name.
 */
export function dumpTarget(path: string): DumpTarget | undefined {
  const name = basename(path)
  if (OFFSET_CHECKPOINTS.has(name)) {
    return { path, name, kind: 'offset-checkpoint', baseOffset: undefined }
  }
  if (PROPERTIES.has(name)) return { path, name, kind: 'properties', baseOffset: undefined }
  const strict = parseFileName(name)
  if (strict !== undefined) return { path, name, kind: strict.kind, baseOffset: strict.baseOffset }
  const type = /^.+?\.([a-z]+)(?:\.(?:deleted|cleaned|swap|part))?$/.exec(name)?.[1]
  const kind = KIND_OF_TYPE[type ?? '']
  return kind === undefined ? undefined : { path, name, kind, baseOffset: offsetOfFileName(name) }
}

/** Like {@link dumpTarget}, but throws NotAPartitionError for a file that cannot be dumped. */
export function requireDumpTarget({ displayPath }: FilePath): DumpTarget {
  const target = dumpTarget(displayPath)
  if (target !== undefined) return target
  throw new NotAPartitionError(`${displayPath} is not a file that can be dumped`, {
    file: displayPath,
    hint: 'the name must end with .log, .index, .timeindex, .txnindex, .snapshot or .checkpoint, or be that of a checkpoint, partition.metadata, meta.properties or quorum-state',
  })
}

/** The files of a directory that can be dumped, in the order of their names. */
export function dumpTargetsIn(fs: FileSystem, dir: string): DumpTarget[] {
  return fs.list(dir).flatMap((name) => {
    const path = toDisplayText(fs, join(dir, name))
    const target = fs.stat(path)?.isFile === true ? dumpTarget(path) : undefined
    return target === undefined ? [] : [target]
  })
}
