/** What a writer must settle before new records may follow those of a log. */
import { basename, dirname, resolve } from 'node:path'
import { lowest } from '../../base/collections/highest.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { LogPlace } from '../../sources/locate/former-log.ts'
import type { Absence } from '../../sources/losses/absence.ts'
import { proofToKeep } from '../../sources/losses/kept-proof.ts'
import { findLostDirectory } from '../../sources/losses/lost-directories.ts'
import { lostOffsetsOf, WriterLosses } from '../../sources/losses/writer-losses.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { isOfNewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import {
  type FileSystem,
  type LostOffsets,
  lowerEndCheckpoints,
  offsetOfFileName,
  type PartitionWriterOptions,
  readRootState,
  type TriedLog,
} from '../../storage/index.ts'

export interface AppendLosses {
  /** With these options a writer refuses a loss that was not accepted. */
  readonly opening: PartitionWriterOptions
  /** The lost and the possibly lost offsets, for a log that has opened. */
  readonly notes: readonly string[]
}

/**
 * @param options.keepsProof a log that has lost an earlier segment opens, and its reads keep failing.
 * That suits a program, which could otherwise not even delete the rest.
 * @param options.acceptLoss a last batch that no read gets past is cut, even if recovery would keep it
 */
export function appendLosses(
  place: LogPlace,
  { keepsProof = false, acceptLoss = false } = {},
): AppendLosses {
  const { fs, dir } = place
  if (!fs.exists(dir)) return ofMissingDirectory(place)
  const losses = new WriterLosses(place)
  const damage = ifIntact(() => findDamageAtEnd(fs, dir))
  const isAsked = ({ where }: Absence): boolean => !keepsProof || where === 'end'
  const needingConsent = (tried: TriedLog | undefined): LostOffsets[] => [
    ...losses.needingConsent(tried, isAsked),
    ...(tried?.cuts.length !== 0 || damage?.lastBatch === undefined ? [] : [damage.lastBatch]),
  ]
  return {
    notes: losses.notes,
    opening: {
      losses: { needingConsent, giveUp: (disk) => losses.giveUp(disk, isAsked) },
      keptProof: keepsProof ? proofToKeep(place, losses.missing) : undefined,
      ...(damage !== undefined && recoveryOver(fs, dir, damage)),
      // A batch of a newer Kafka only looks damaged.
      unreadableEnd: acceptLoss && !isOfNewerKafka(place.node) ? damage?.unreadableEnd : undefined,
    },
  }
}

function ofMissingDirectory(log: LogPlace): AppendLosses {
  const { dir } = log
  const { absence } = findLostDirectory(log) ?? {}
  if (absence === undefined) return { opening: {}, notes: [] }
  const lost = lostOffsetsOf(absence, dir)
  const place = { root: dirname(resolve(dir)), folder: basename(dir) }
  const giveUp = (disk: FileSystem): void => lowerEndCheckpoints(disk, place, absence.from)
  return { opening: { losses: { needingConsent: () => [lost], giveUp } }, notes: [lost.message] }
}

interface EndDamage {
  readonly error: KafkatsError
  /** It is an incomplete batch, or zeros. */
  readonly isTail: boolean
  /** Set if no intact batch follows. Recovery does not see all damage, such as false offsets. */
  readonly lastBatch: LostOffsets | undefined
  /** Where the damage after the last intact batch begins. */
  readonly unreadableEnd?: PartitionWriterOptions['unreadableEnd']
}

/** Like Kafka, opening trusts a log that was closed, but no read would get past a damaged last batch. */
function findDamageAtEnd(fs: FileSystem, dir: string): EndDamage | undefined {
  const reader = new RecordReader(dir, { fs })
  const startOffset = reader.nearest(reader.logEndOffset - 1n)
  const walk = new PartitionWalk(readOnlyContext(fs, dir), { read: 'whole', startOffset })
  let found: EndDamage | undefined
  for (const event of walk) {
    if (event.kind === 'tail') found ??= { error: event.error, isTail: true, lastBatch: undefined }
    else if (event.kind === 'batch')
      found &&= { ...found, lastBatch: undefined, unreadableEnd: undefined }
    else if (event.kind === 'damage') {
      const { error } = event
      const message = `no read would reach new records of ${dir}: ${error.message}`
      const firstOffset = lowest(startOffset, error.offset)
      const lastBatch = { firstOffset, lastOffset: startOffset, message }
      const unreadableEnd = found?.unreadableEnd ?? placeOf(error)
      found = { error: found?.error ?? error, isTail: false, lastBatch, unreadableEnd }
    }
  }
  return found
}

function placeOf({ file = '', position, message }: KafkatsError): EndDamage['unreadableEnd'] {
  const segment = offsetOfFileName(basename(file))
  if (segment === undefined || position === undefined) return undefined
  return { segment, position, reason: message }
}

/** The options with which opening recovers the segment that has the damage. */
function recoveryOver(fs: FileSystem, dir: string, damage: EndDamage): PartitionWriterOptions {
  if (damage.isTail) return { cleanShutdown: false }
  const base = offsetOfFileName(basename(damage.error.file ?? '')) ?? 0n
  const recoveryPoint = lowest(base, readRootState(fs, dir)?.recoveryPoint ?? 0n)
  return { cleanShutdown: false, usesOwnRecoveryPoint: false, recoveryPoint }
}
