import { InvalidArgumentError } from '../../base/errors.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import type { Log } from '../../storage/index.ts'
import { inspectLog } from '../../sources/locate/partition/inspect-log.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { offsetsOfLog } from '../summary/offsets.ts'
import { type LogLookup, partitionNameOf } from './new-offset.ts'
import { readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { searchTime } from '../../sources/scan/time-search.ts'

/** A node whose broker is stopped. */
export interface StoppedNode {
  readonly node: NodeLayout
  /** The partitions in the named log directories, by their names. */
  readonly logs: ReadonlyMap<string, PartitionPath>
}

/**
 * Returns a function that looks up the offsets of a stopped node's logs, for `groups
 * --reset-offsets`. Each log is opened once, however many groups read it.
 *
 * The function throws InvalidArgumentError if the time lies among records that are only in remote
 * storage.
 */
export function storedLogLookup(
  { node, logs }: StoppedNode,
  timestamp: bigint | undefined,
): LogLookup {
  const read: LogLookup = (place) => {
    const name = partitionNameOf(place)
    const path = logs.get(name)
    if (path === undefined) return { location: node.absenceOf(place)?.location }
    const isOnlyReplica =
      node.topic(place.topic)?.partitions.get(place.partition)?.replicas.length === 1
    const offsets = (log: Log): ReturnType<LogLookup> => {
      // After a crash the checkpoint is behind, but a sole replica moves its high watermark to the
      // log end as soon as it starts.
      if (isOnlyReplica) log.updateHighWatermark(log.logEndOffset)
      return {
        logStartOffset: log.logStartOffset,
        highWatermark: log.highWatermark,
        offsetAtTime: timestamp === undefined ? undefined : findOffsetAtTime(name, timestamp, log),
      }
    }
    // The log is checked without trusting the indexes, because no offset may be committed beyond
    // damage at which recovery will truncate the log.
    return inspectLog(path, offsets, { usesUntrimmedIndexes: false })
  }
  const known = new Map<string, ReturnType<LogLookup>>()
  return (place) => {
    const offsets = known.get(partitionNameOf(place)) ?? read(place)
    known.set(partitionNameOf(place), offsets)
    return offsets
  }
}

function findOffsetAtTime(name: string, timestamp: bigint, log: Log): bigint | undefined {
  const { needsRemote, highWatermark } = offsetsOfLog(log, timestamp)
  if (needsRemote) {
    throw new InvalidArgumentError(
      `the time cannot be looked up in ${name}, because its older records are only in remote storage`,
      { hint: 'name that storage with --remote LOCATION, or give --to-offset' },
    )
  }
  // `Log` trusts the indexes, and a wrong one would make the group skip records, so the offset
  // comes from this checked search.
  const { found, damage } = searchTime(readOnlyContext(log.fs, log.dir), timestamp, {
    startOffset: log.logStartOffset,
  })
  if (damage !== undefined) throw damage.error
  return found !== undefined && found.offset < highWatermark ? found.offset : undefined
}
