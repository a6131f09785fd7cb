import { KafkatsError, UnsupportedCompressionError } from '../../base/errors.ts'
import { NewerMetadataError } from '../../kafka/internal-topics/metadata/newer-records.ts'
import {
  isNewerLevel,
  levelName,
  metadataLevel,
  NEWEST_LEVEL,
} from '../../kafka/internal-topics/metadata/releases.ts'
import type { MetadataReplay } from '../../kafka/internal-topics/metadata/replay.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { UnknownMarkerError } from '../../storage/index.ts'
import type { FindingReporter } from '../finding.ts'

/**
 * Distinguishes data that a newer Kafka release wrote from damage. If the metadata has a
 * `metadata.version` that kafkats does not know, then a record or batch with a valid checksum and
 * an unknown type is not damaged.
 */

/** The parts of a metadata log or a snapshot that kafkats does not know. */
export type NewerKafka = Pick<
  MetadataReplay,
  'level' | 'firstUnknown' | 'newerRecords' | 'mayLackPartitions'
>

/**
 * Returns the unknown parts of replayed metadata. Returns undefined if its `metadata.version` is
 * known, and was also known at each record that was skipped.
 */
export function newerKafkaOf(replay: MetadataReplay): NewerKafka | undefined {
  const { level, firstUnknown, newerRecords, mayLackPartitions } = replay
  const isNewer = isNewerLevel(level) || firstUnknown !== undefined
  return isNewer ? { level, firstUnknown, newerRecords, mayLackPartitions } : undefined
}

/**
 * Whether a record of an unknown type may have created a topic, so that a topic's absence from the
 * metadata proves nothing.
 */
export function mayLackTopics({ newer }: { readonly newer: NewerKafka | undefined }): boolean {
  return newer?.newerRecords.hasUnknownType === true
}

/**
 * Whether a newer Kafka wrote a node's metadata. It is an alternative to {@link newerKafkaOf} for
 * callers that have only the node's layout.
 */
export function isOfNewerKafka(node: NodeLayout | undefined): boolean {
  const { found, error } = node?.metadata ?? {}
  if (found === undefined) return error instanceof NewerMetadataError
  return isNewerLevel(metadataLevel(found.state.features))
}

/** Whether the engine has refused an intact batch only because it does not know its control type or its codec. */
export function isUnknownBatch(error: unknown): error is KafkatsError {
  return error instanceof UnknownMarkerError || error instanceof UnsupportedCompressionError
}

/**
 * Throws if `error` is about a batch that a newer Kafka wrote. A repair must stop there, because it
 * may neither drop such a batch nor call it damaged.
 */
export function throwIfNewerBatch(error: unknown, node: NodeLayout | undefined): void {
  if (!isUnknownBatch(error) || !isOfNewerKafka(node)) return
  const { file, position, offset, message } = error
  throw new KafkatsError(
    'KAFKATS_UNSUPPORTED_VERSION',
    `nothing was changed, because a newer Kafka wrote a batch that kafkats cannot apply: ${message}`,
    { file, position, offset, cause: error, hint: 'upgrade kafkats' },
  )
}

/**
 * Reports that a newer Kafka wrote the metadata, and which checks were incomplete as a result.
 * @param file the directory of the metadata log, or a snapshot
 */
export function reportNewerKafka(
  { level, firstUnknown, newerRecords }: NewerKafka,
  file: string,
  reporter: FindingReporter,
): void {
  reporter.report(
    'K42-newer-kafka',
    { file },
    `a newer Kafka wrote the metadata: its metadata.version is ${levelName(level)}, and kafkats knows those up to ${levelName(NEWEST_LEVEL)}`,
  )
  if (firstUnknown !== undefined) {
    const { position, offset, message } = firstUnknown
    reporter.report(
      'K43-unknown-metadata',
      { file: firstUnknown.file ?? file, position, offset },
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
