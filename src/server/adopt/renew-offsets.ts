import type { Steps } from '../../base/concurrency/steps.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { renewalRecords } from '../../kafka/internal-topics/groups/renewal.ts'
import { GroupReplay } from '../../kafka/internal-topics/groups/replay.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { Log } from '../../storage/index.ts'
import { latestEpochIn } from '../metadata/registration.ts'

/**
 * The size at which a batch is closed, unless half of the log's batch or segment limit is lower.
 */
const BATCH_BYTES = 16_384

/**
 * Commits the offsets in an adopted partition of `__consumer_offsets` again, with `now` as their
 * commit time. A broker would otherwise expire the offsets of an old backup at its first check.
 * @param level the level of `metadata.version`
 * @param beforeAppend called with the size of each batch before it is appended
 */
export function* renewOffsets(
  log: Log,
  now: bigint,
  level: number,
  beforeAppend: (bytes: number) => void,
): Steps<void> {
  const replay = new GroupReplay()
  // Checksums are not verified: the user has accepted any damage by this point, and a coordinator
  // does not verify them either.
  const wasReplayed = ifIntact(() => {
    for (const batch of log.uncheckedBatches()) replay.add(log.partition, batch)
    return true
  })
  // A log that is too damaged to be replayed keeps its old commit times.
  if (wasReplayed === undefined) return
  yield
  const leaderEpoch = Math.max(latestEpochIn(log), 0)
  const { maxMessageBytes, segmentBytes } = log.config
  const batchBytes = Math.min(BATCH_BYTES, maxMessageBytes / 2, segmentBytes / 2)
  let builder = new BatchBuilder({ baseSequence: 0 })
  const append = (): void => {
    const bytes = builder.build()
    builder = new BatchBuilder({ baseSequence: 0 })
    if (bytes === undefined) return
    beforeAppend(bytes.length)
    log.appendAsLeader(bytes, { leaderEpoch, origin: 'coordinator' })
    log.updateHighWatermark(log.logEndOffset)
  }
  for (const record of renewalRecords(replay, now, level)) {
    builder.append(now, record)
    if (builder.uncompressedSize >= batchBytes) append()
  }
  append()
  log.flush()
}
