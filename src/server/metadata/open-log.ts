import { join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import { MAX_METADATA_BATCH_BYTES } from '../../internal-topics/metadata/file.ts'
import {
  METADATA_FOLDER,
  METADATA_TOPIC_ID,
  type MetadataLog,
} from '../../internal-topics/metadata/log.ts'
import {
  DescriptorPool,
  type FileSystem,
  Log,
  type LogOptions,
  openWithConsent,
  type Permit,
} from '../../storage/index.ts'

const MAX_OPEN_FILES = 16

/** The epoch in which a log is opened next. If its first batch never became durable, its epoch is still unused. */
export function nextEpoch(found: MetadataLog | undefined): number {
  const reached = Math.max(found?.quorumState?.leaderEpoch ?? 0, found?.lastEpoch ?? 0)
  return found?.endOffset === 0n && reached > 0 ? reached : reached + 1
}

/**
 * Opens the metadata log of a log directory for writing. Without a permit it is tried in memory first, and may lose only a torn end.
 * @param found what `readMetadataLog` has returned
 */
export function* openMetadataLog(
  fs: FileSystem,
  root: string,
  found: MetadataLog | undefined,
  options: Pick<LogOptions, 'lock' | 'now'> & { readonly permit?: Permit | undefined } = {},
): Steps<Log> {
  const dir = join(root, METADATA_FOLDER)
  const opening = {
    // It frees the blocks of a large segment in the background.
    fs: new DescriptorPool(fs, MAX_OPEN_FILES),
    topicId: METADATA_TOPIC_ID,
    permit: options.permit,
    // `readMetadataLog` has looked for lost offsets.
    ignoresLostOffsets: true,
    cleanShutdown: false, // as Kafka: it is read anyway
    config: {
      'max.message.bytes': String(MAX_METADATA_BATCH_BYTES),
      'retention.ms': '-1',
      'retention.bytes': '-1',
    },
    now: options.now,
    lock: options.lock,
    // Who waits for a sync learns of its failure.
    backgroundSync: { run: (job) => job(), onFailure: () => undefined },
  } satisfies LogOptions & typeof options
  const log = yield* openWithConsent(dir, opening, Log.openInSteps, 'header')
  try {
    // The names of a new log and its directory must be as durable as the entry for it in `quorum-state`.
    fs.syncDirectory(dir)
    fs.syncDirectory(root)
    const end = found?.endOffset ?? 0n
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
