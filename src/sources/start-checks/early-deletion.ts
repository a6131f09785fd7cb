/**
 * Detects records that a broker's retention would delete too early. Retention takes a segment's age
 * from its time index, so a wrong index can make recent records look old.
 */
import { basename, join, resolve } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import {
  deletableByTime,
  type FileSystem,
  isDirectory,
  type Log,
  parsePartitionDir,
  timeIndexFileName,
} from '../../storage/index.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  type SettingsLookup,
  type TopicSettings,
  topicSettings,
} from '../locate/partition/topic-settings.ts'
import { newestRecord, timestampText } from '../scan/segment-age.ts'
import { retentionByTime } from './expiry.ts'
import { fingerprint } from './fingerprint.ts'

/**
 * A range of records that a broker would delete too early because of a wrong time index. Both
 * offsets are included.
 */
export interface EarlyDeletion {
  /** The path of the first wrong time index. */
  readonly file: string
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly reason: string
}

/**
 * Returns the records that a broker's next retention check would delete from a loaded log although
 * some are young enough to stay, or undefined if there are none. Kafka's defaults apply where the
 * topic has no configs. Internal topics have other defaults, and are checked only if they have
 * their own `cleanup.policy`.
 */
export function earlyDeletion(fs: FileSystem, dir: string, log: Log): EarlyDeletion | undefined {
  const now = BigInt(Date.now())
  const { configs } = settingsOf(fs, dir)
  const isInternal = parsePartitionDir(basename(resolve(dir)))?.topic.startsWith('__') === true
  const config = retentionByTime(configs)
  if (config === undefined || (isInternal && configs.get('cleanup.policy').origin !== 'topic'))
    return undefined
  const { segments, sizeInBytes, logStartOffset, logEndOffset } = log
  const highWatermark = logEndOffset
  const doomed = deletableByTime(
    { config, segments, sizeInBytes, logStartOffset, logEndOffset, highWatermark },
    now,
  )
  for (const segment of doomed) {
    const newest = newestRecord(segment)
    if (newest === undefined || now - newest.timestamp > config.retentionMs) continue
    const next = segments[doomed.length]?.baseOffset ?? logEndOffset
    const limit = `retention.ms=${config.retentionMs}${configs.get('retention.ms').origin === 'unknown' ? ", Kafka's default" : ''}`
    return {
      file: join(dir, timeIndexFileName(segment.baseOffset)),
      firstOffset: segment.baseOffset,
      lastOffset: next - 1n,
      reason: `the time index ends at ${timestampText(segment.largestTimestamp)}, but the newest record has timestamp ${timestampText(newest.timestamp)} (${limit})`,
    }
  }
  return undefined
}

/**
 * Caches the most recently read topic settings for each file system. After a crash, thousands of
 * partitions are checked against the same metadata log.
 */
const SETTINGS_CACHE = new WeakMap<
  FileSystem,
  { readonly state: string; readonly settings: SettingsLookup }
>()

function settingsOf(fs: FileSystem, dir: string): TopicSettings {
  const metadata = resolve(dir, '..', METADATA_DIR_NAME)
  let state: string
  try {
    state = isDirectory(fs, metadata) ? `${metadata}\n${fingerprint(fs, metadata)}` : ''
  } catch (error) {
    throwIfMachineFailure(error)
    if (!(error instanceof StorageIoError)) throw error
    state = ''
  }
  let read = SETTINGS_CACHE.get(fs)
  if (state === '' || read?.state !== state)
    SETTINGS_CACHE.set(fs, (read = { state, settings: topicSettings(fs) }))
  return read.settings(dir)
}
