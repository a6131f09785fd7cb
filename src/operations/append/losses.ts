/**
 * Finds the offsets that a log has lost, before an append opens it (operations/append/open-as-leader.ts).
 * Opening can remove the indexes and snapshots that prove such a loss, and new records could then
 * reuse the lost offsets, so the user must accept it first.
 */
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
  /**
   * The options with which `PartitionWriter` refuses a loss that was not accepted, and gives up one
   * that was.
   */
  readonly opening: PartitionWriterOptions
  /** The notes on the lost and the possibly lost offsets, to be printed once the log has opened. */
  readonly notes: readonly string[]
}

/**
 * Finds the losses of a partition. If its directory is missing, the log directory's checkpoints may
 * still show that it had records.
 *
 * @param options.keepsProof whether a log that has lost an earlier segment opens without consent,
 * and keeps the proof, so that reads of those offsets keep failing. That suits a program, which
 * could otherwise not even delete the rest. A loss at the end of the log still needs consent.
 */
export function appendLosses(
  place: PartitionDir,
  { keepsProof = false, acceptLoss = false } = {},
): AppendLosses {
  const { fs, dir } = place
  if (!fs.exists(dir)) return ofMissingDirectory(place)
  const losses = new WriterLosses(place)
  // An absence is a range of offsets that the log lacks, and `where` is its place in the log.
  const needsConsent = ({ where }: Absence): boolean => !keepsProof || where === 'end'
  return {
    notes: losses.notes,
    opening: {
      losses: {
        needingConsent: (tried) => losses.needingConsent(tried, needsConsent),
        giveUp: (disk) => losses.giveUp(disk, needsConsent),
      },
      keptProof: keepsProof ? proofToKeep(place, losses.missing) : undefined,
      // A batch that a newer Kafka wrote may only look damaged. The end of such a log is therefore
      // truncated no further than Kafka's own recovery would truncate it.
      ...(acceptLoss && isOfNewerKafka(place.node) && { endCheck: 'none', cleanShutdown: false }),
    },
  }
}

/**
 * Returns the loss of a partition whose directory is gone although the log directory shows that it
 * had records. Giving those offsets up lowers the partition's entries in the checkpoints.
 */
function ofMissingDirectory(log: PartitionDir): AppendLosses {
  const { dir } = log
  const { absence } = findLostDirectory(log) ?? {}
  if (absence === undefined) return { opening: {}, notes: [] }
  const lost = lostOffsetsOf(absence, dir)
  const place = { logDir: dirname(resolve(dir)), dirName: basename(dir) }
  const giveUp = (disk: FileSystem): void => lowerEndCheckpoints(disk, place, absence.from)
  return { opening: { losses: { needingConsent: () => [lost], giveUp } }, notes: [lost.message] }
}
