import { KafkatsError, UnsupportedCompressionError } from '../../base/errors.ts'
import { NewerMetadataError } from '../../internal-topics/metadata/newer-records.ts'
import {
  isNewerLevel,
  levelName,
  metadataLevel,
  NEWEST_LEVEL,
} from '../../internal-topics/metadata/releases.ts'
import type { MetadataReplay } from '../../internal-topics/metadata/replay.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { UnknownMarkerError } from '../../storage/index.ts'
import type { FindingReporter } from '../finding.ts'

/** What has a right checksum and is only unknown is no damage if a newer Kafka wrote the metadata. */

/** What a metadata log or a snapshot has that is not known. */
export type NewerKafka = Pick<
  MetadataReplay,
  'level' | 'unknown' | 'newerRecords' | 'mayLackPartitions'
>

/** Undefined if the metadata.version is known, and has been at each record that was left out. */
export function newerKafkaOf(replay: MetadataReplay): NewerKafka | undefined {
  const { level, unknown, newerRecords, mayLackPartitions } = replay
  const isNewer = isNewerLevel(level) || unknown !== undefined
  return isNewer ? { level, unknown, newerRecords, mayLackPartitions } : undefined
}

/** Whether a record of an unknown type may have created a topic, so that its absence proves nothing. */
export function mayLackTopics({ newer }: { readonly newer: NewerKafka | undefined }): boolean {
  return newer?.newerRecords.hasUnknownType === true
}

/** {@link newerKafkaOf} as a question, for those who have not loaded the metadata log as a broker does. */
export function isOfNewerKafka(node: NodeLayout | undefined): boolean {
  const { found, error } = node?.metadata ?? {}
  if (found === undefined) return error instanceof NewerMetadataError
  return isNewerLevel(metadataLevel(found.state.features))
}

/** Whether the engine has refused an intact batch only because it does not know its control type or its codec. */
export function isUnknownBatch(error: unknown): error is KafkatsError {
  return error instanceof UnknownMarkerError || error instanceof UnsupportedCompressionError
}

/** Ends a repair at a batch of a newer Kafka, which it must neither leave out nor call damaged. */
export function throwIfNewerBatch(error: unknown, node: NodeLayout | undefined): void {
  if (!isUnknownBatch(error) || !isOfNewerKafka(node)) return
  const { file, position, offset, message } = error
  throw new KafkatsError(
    'KAFKATS_UNSUPPORTED_VERSION',
    `nothing was changed, because a newer Kafka wrote a batch that kafkats cannot apply: ${message}`,
    { file, position, offset, cause: error, hint: 'upgrade kafkats' },
  )
}

/** @param file the directory of the metadata log, or a snapshot */
export function reportNewerKafka(
  { level, unknown, newerRecords }: NewerKafka,
  file: string,
  reporter: FindingReporter,
): void {
  reporter.report(
    'K42-newer-kafka',
    { file },
    `a newer Kafka wrote the metadata: its metadata.version is ${levelName(level)}, and kafkats knows those up to ${levelName(NEWEST_LEVEL)}`,
  )
  if (unknown !== undefined) {
    const { position, offset, message } = unknown
    reporter.report(
      'K43-unknown-metadata',
      { file: unknown.file ?? file, position, offset },
      `the partitions were not fully compared with the metadata, because ${message}`,
    )
  }
  if (!newerRecords.isEmpty) {
    reporter.report(
      'K43-unknown-metadata',
      { file },
      `metadata records of a newer Kafka were not fully checked: ${newerRecords.toString()}`,
    )
  }
}
