/** Opens the `Log` of `__cluster_metadata-0` for a node that is its own controller. */
import { join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import { MAX_METADATA_BATCH_BYTES } from '../../kafka/internal-topics/metadata/walk-metadata-file.ts'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC_ID,
  type MetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  DescriptorPool,
  type FileSystem,
  Log,
  type LogOptions,
  openWithConsent,
  type Permit,
} from '../../storage/index.ts'

const MAX_OPEN_FILES = 16

/**
 * Returns the KRaft epoch in which the metadata log is opened next. If the log's first batch never
 * became durable, the stored epoch is still unused and is taken again.
 */
export function nextEpoch(found: MetadataLog | undefined): number {
  const latestEpoch = Math.max(found?.quorumState?.leaderEpoch ?? 0, found?.lastEpoch ?? 0)
  return found?.endOffset === 0n && latestEpoch > 0 ? latestEpoch : latestEpoch + 1
}

/**
 * Opens the metadata log of a log directory for writing. `options.permit` says which cuts (removals
 * of the end of the log) recovery may make (storage/opening/permit.ts). Without it, the opening is
 * first tried in memory, and may remove only a torn end.
 * @param found the result of `readMetadataLog`
 */
export function* openMetadataLog(
  fs: FileSystem,
  logDir: string,
  found: MetadataLog | undefined,
  options: Pick<LogOptions, 'lock' | 'now'> & { readonly permit?: Permit | undefined } = {},
): Steps<Log> {
  const dir = join(logDir, METADATA_DIR_NAME)
  const opening = {
    // The pool frees the blocks of a large deleted segment in the background.
    fs: new DescriptorPool(fs, MAX_OPEN_FILES),
    topicId: METADATA_TOPIC_ID,
    permit: options.permit,
    // `readMetadataLog` has already checked for lost offsets.
    ignoresLostOffsets: true,
    // The log is always recovered, as in Kafka, because it has to be read anyway.
    cleanShutdown: false,
    config: {
      'max.message.bytes': String(MAX_METADATA_BATCH_BYTES),
      'retention.ms': '-1',
      'retention.bytes': '-1',
    },
    now: options.now,
    lock: options.lock,
    // A failed sync needs no callback, because the caller that waits for the sync gets the error.
    backgroundSync: { run: (job) => job(), onFailure: () => undefined },
  } satisfies LogOptions & typeof options
  const log = yield* openWithConsent(dir, opening, Log.openInSteps, 'header')
  try {
    // The names of a new log and its directory must be as durable as the entry for it in `quorum-state`.
    fs.syncDirectory(dir)
    fs.syncDirectory(logDir)
    const end = found?.endOffset ?? 0n
    // A log that ends before its snapshot starts again at the snapshot's offset.
    if (found?.snapshotOffset !== undefined && log.logEndOffset < found.snapshotOffset) {
      log.truncateFullyAndStartAt(found.snapshotOffset)
    }
    if (log.logEndOffset !== end) {
      throw new Error(`the metadata log ends at offset ${log.logEndOffset}, not at ${end}`)
    }
    return log
  } catch (error) {
    log.abandon()
    throw error
  }
}
