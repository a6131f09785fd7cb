/** What a writer must settle before new records may follow those of a log. */
import { basename, dirname, resolve } from 'node:path'
import type { Absence } from '../../sources/losses/absence.ts'
import { proofToKeep } from '../../sources/losses/kept-proof.ts'
import { findLostDirectory } from '../../sources/losses/lost-directories.ts'
import { lostOffsetsOf, WriterLosses } from '../../sources/losses/writer-losses.ts'
import { isOfNewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import {
  type FileSystem,
  lowerEndCheckpoints,
  type PartitionWriterOptions,
} from '../../storage/index.ts'
import type { PartitionDir } from '../../sources/locate/log-place.ts'

export interface AppendLosses {
  /** With these options a writer refuses a loss that was not accepted. */
  readonly opening: PartitionWriterOptions
  /** The lost and the possibly lost offsets, for a log that has opened. */
  readonly notes: readonly string[]
}

/**
 * @param options.keepsProof a log that has lost an earlier segment opens, and its reads keep failing.
 * That suits a program, which could otherwise not even delete the rest.
 */
export function appendLosses(
  place: PartitionDir,
  { keepsProof = false, acceptLoss = false } = {},
): AppendLosses {
  const { fs, dir } = place
  if (!fs.exists(dir)) return ofMissingDirectory(place)
  const losses = new WriterLosses(place)
  const isAsked = ({ where }: Absence): boolean => !keepsProof || where === 'end'
  return {
    notes: losses.notes,
    opening: {
      losses: {
        needingConsent: (tried) => losses.needingConsent(tried, isAsked),
        giveUp: (disk) => losses.giveUp(disk, isAsked),
      },
      keptProof: keepsProof ? proofToKeep(place, losses.missing) : undefined,
      // A batch of a newer Kafka only looks damaged, so no more than Kafka's recovery may cut it.
      ...(acceptLoss && isOfNewerKafka(place.node) && { endCheck: 'none', cleanShutdown: false }),
    },
  }
}

function ofMissingDirectory(log: PartitionDir): AppendLosses {
  const { dir } = log
  const { absence } = findLostDirectory(log) ?? {}
  if (absence === undefined) return { opening: {}, notes: [] }
  const lost = lostOffsetsOf(absence, dir)
  const place = { root: dirname(resolve(dir)), folder: basename(dir) }
  const giveUp = (disk: FileSystem): void => lowerEndCheckpoints(disk, place, absence.from)
  return { opening: { losses: { needingConsent: () => [lost], giveUp } }, notes: [lost.message] }
}
