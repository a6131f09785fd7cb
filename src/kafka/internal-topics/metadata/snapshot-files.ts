import { join } from 'node:path'
import { type FileSystem, KRAFT_SNAPSHOT_SUFFIX } from '../../../storage/index.ts'

/**
 * The two numbers in the name of a metadata snapshot: the offset after its last record, and that
 * record's leader epoch.
 */
export interface SnapshotName {
  readonly offset: bigint
  readonly epoch: number
}

export interface SnapshotFile extends SnapshotName {
  readonly file: string
}

/**
 * Lists the KRaft snapshots in a partition directory, oldest first. Only the metadata log has any.
 */
export function snapshotsIn(fs: FileSystem, dir: string): readonly SnapshotFile[] {
  const snapshots = fs.list(dir).flatMap((name) => {
    const snapshot = name.endsWith(KRAFT_SNAPSHOT_SUFFIX) ? parseSnapshotName(name) : undefined
    return snapshot === undefined ? [] : [{ ...snapshot, file: join(dir, name) }]
  })
  return snapshots.sort(byOffsetAndEpoch)
}

/**
 * Parses a name that begins with 20 digits, any character and 10 digits, and ignores the rest.
 * Returns undefined for any other name.
 *
 * Kafka: snapshot/Snapshots.java, parse
 */
export function parseSnapshotName(name: string): SnapshotName | undefined {
  const digits = /^(\d{20}).(\d{10})/.exec(name)
  return digits === null ? undefined : { offset: BigInt(digits[1] ?? 0), epoch: Number(digits[2]) }
}

function byOffsetAndEpoch(a: SnapshotName, b: SnapshotName): number {
  return a.offset === b.offset ? a.epoch - b.epoch : a.offset < b.offset ? -1 : 1
}
