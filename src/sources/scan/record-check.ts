import {
  CompressionFailedError,
  CorruptBatchError,
  DecompressedTooLargeError,
} from '../../base/errors.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { NO_TIMESTAMP, type Batch } from '../../records/batch.ts'
import { COMPRESSION_TYPES, DEFAULT_MAX_DECOMPRESSED_BYTES } from '../../records/compression.ts'
import { readControlRecordType, readEndTransactionMarker } from '../../records/control-record.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { PRODUCER_ID_POSITION, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import type { FindingCode, FindingReporter } from '../finding.ts'

/**
 * Checks the inside of one batch whose checksum is right, for `verify`: that the header's fields
 * agree with each other, and that the records are well-formed. Each problem is reported as a
 * finding, with a code such as `L8-record-count` (sources/finding.ts).
 */

const UNUSED_ATTRIBUTES = 0xff80
const CODEC_BITS = 0x07
const TRANSACTIONAL_BIT = 0x10
const CONTROL_BIT = 0x20
const DELETE_HORIZON_BIT = 0x40

/** Reports a finding about the batch that is being checked. */
type ReportFinding = (code: FindingCode, message: string) => void

function findingReporterFor(batch: Batch, file: string, reporter: FindingReporter): ReportFinding {
  return (code, message) => {
    const { position, offset } = batch.place
    reporter.report(code, { file, position, offset }, message)
  }
}

/**
 * Returns the reporter for values that no known Kafka writes. If a newer Kafka has written the log,
 * they become the harmless finding `L24-unknown-batch`.
 */
function unknownValueReporter(report: ReportFinding, isOfNewerKafka: boolean): ReportFinding {
  if (!isOfNewerKafka) return report
  return (_, message) => report('L24-unknown-batch', `probably of a newer Kafka: ${message}`)
}

/** Makes the checks that need only the header. */
export function verifyBatchHeader(
  batch: Batch,
  file: string,
  reporter: FindingReporter,
  isOfNewerKafka: boolean,
): void {
  if (batch instanceof RecordBatch) {
    if (!isOrdinary(batch))
      verifyV2Header(batch, findingReporterFor(batch, file, reporter), isOfNewerKafka)
  } else if (batch instanceof LegacyBatch && legacyCodec(batch) >= COMPRESSION_TYPES.length - 1) {
    findingReporterFor(
      batch,
      file,
      reporter,
    )(
      'L13-unknown-codec',
      `a message of magic ${batch.magic} names codec ${legacyCodec(batch)}, which that format does not have`,
    )
  }
}

/**
 * Whether a header needs no closer check, which is true for most batches. It reads only plain
 * numbers, because reading the same fields as bigints costs as much as the checksum of a kilobyte.
 */
function isOrdinary(batch: RecordBatch): boolean {
  const { attributes, lastOffsetDelta: delta, count, producerEpoch, baseSequence } = batch
  if ((attributes & (UNUSED_ATTRIBUTES | DELETE_HORIZON_BIT)) !== 0) return false
  if ((attributes & CODEC_BITS) >= COMPRESSION_TYPES.length) return false
  if (count <= 0 || delta < 0 || count > delta + 1) return false
  if (batch.partitionLeaderEpoch < 0) return false
  // The high half of the producer id has its sign, and so shows whether there is an id.
  const high = batch.int32(PRODUCER_ID_POSITION)
  if (high >= 0) {
    return producerEpoch >= 0 && (attributes & CONTROL_BIT) === 0 && baseSequence >= 0
  }
  const isNone = high === -1 && batch.int32(PRODUCER_ID_POSITION + 4) === -1
  return isNone && producerEpoch >= -1 && baseSequence >= -1 && !(attributes & TRANSACTIONAL_BIT)
}

/**
 * Returns the codec in the attributes of a legacy message, which are its byte 17. That format has
 * all codecs but the last, zstd.
 */
function legacyCodec(batch: LegacyBatch): number {
  return (batch.buffer[17] ?? 0) & 0x07
}

function verifyV2Header(batch: RecordBatch, report: ReportFinding, isOfNewerKafka: boolean): void {
  const reportUnknown = unknownValueReporter(report, isOfNewerKafka)
  const { lastOffsetDelta, count, attributes } = batch
  if (lastOffsetDelta < 0 || count < 0 || count > lastOffsetDelta + 1) {
    report(
      'L8-record-count',
      `a batch has the record count ${count}, which is impossible with the last offset delta ${lastOffsetDelta}`,
    )
  }
  if ((attributes & UNUSED_ATTRIBUTES) !== 0) {
    reportUnknown(
      'L13-attributes',
      `attributes 0x${(attributes & 0xffff).toString(16)} have unused bits set`,
    )
  }
  if (batch.compressionId >= COMPRESSION_TYPES.length) {
    reportUnknown(
      'L13-unknown-codec',
      `a batch names codec ${batch.compressionId}; Kafka has 0 to 4`,
    )
  }
  if (batch.hasDeleteHorizon && batch.baseTimestamp < 0n) {
    report('L13-attributes', `the delete horizon is ${batch.baseTimestamp}`)
  }
  verifyProducerFields(batch, report)
  if (count === 0) verifyEmptyBatch(batch, report)
  const epoch = batch.partitionLeaderEpoch
  if (epoch === -1) report('L14-no-epoch', 'a batch has no leader epoch')
}

function verifyProducerFields(batch: RecordBatch, report: ReportFinding): void {
  const { producerId, producerEpoch, baseSequence, isControl, isTransactional } = batch
  const fields = `producer id ${producerId}, epoch ${producerEpoch}, sequence ${baseSequence}`
  const hasId = producerId >= 0n
  // Without a producer id, the epoch and the sequence mean nothing. kafkajs writes 0 for both, and
  // Kafka's coordinators write sequence 0.
  const isUnknown = producerId < -1n || producerEpoch < -1 || baseSequence < -1
  if (isUnknown || (hasId && producerEpoch < 0)) {
    report('L15-producer-fields', `${fields} contradict each other`)
  } else if (hasId && baseSequence >= 0 === isControl) {
    report(
      'L15-producer-fields',
      `${fields} contradict each other${isControl ? ' in a marker' : ''}`,
    )
  }
  if (isTransactional && !hasId)
    report('L15-producer-fields', 'a transactional batch has no producer id')
}

function verifyEmptyBatch(batch: RecordBatch, report: ReportFinding): void {
  const odd =
    batch.sizeInBytes !== RECORD_BATCH_OVERHEAD
      ? `has ${batch.sizeInBytes} bytes`
      : batch.compressionId !== 0
        ? 'names a codec'
        : batch.hasDeleteHorizon
          ? 'has a delete horizon'
          : batch.baseTimestamp !== NO_TIMESTAMP
            ? `has base timestamp ${batch.baseTimestamp}`
            : undefined
  if (odd !== undefined) report('L20-empty-batch', `a batch without records ${odd}`)
}

/** Checks a control batch, which must have all its bytes. Its records are few and small. */
export function verifyControlBatch(
  batch: Batch,
  file: string,
  reporter: FindingReporter,
  isOfNewerKafka: boolean,
): void {
  const report = findingReporterFor(batch, file, reporter)
  const reportUnknown = unknownValueReporter(report, isOfNewerKafka)
  if (batch instanceof RecordBatch && batch.compressionId !== 0) {
    report('L18-control-batch', 'a control batch is compressed')
    return
  }
  try {
    let records = 0
    for (const record of batch.records()) {
      records++
      const type = readControlRecordType(record.key, batch.place)
      const version = record.key?.readInt16BE(0) ?? 0
      if (type === 'UNKNOWN' || version !== 0) {
        reportUnknown('L18-control-batch', `a control record has type ${type}, version ${version}`)
      } else if (
        batch.hasProducerId &&
        readEndTransactionMarker(record, batch.place) === undefined
      ) {
        report('L18-control-batch', `a control batch with a producer id holds ${type}`)
      }
    }
    if (batch.hasProducerId && records > 1) {
      report('L18-control-batch', `a transaction marker has ${records} records`)
    }
  } catch (error) {
    if (!isDataError(error)) throw error
    report('L18-control-batch', error.message)
  }
}

/**
 * Decompresses and decodes every record of a batch, which must have all its bytes. Returns the
 * number of records.
 */
export function verifyRecords(batch: Batch, file: string, reporter: FindingReporter): number {
  const report = findingReporterFor(batch, file, reporter)
  if (batch.sizeInBytes > DEFAULT_MAX_DECOMPRESSED_BYTES) {
    report('L11-not-decoded', `a batch of ${batch.sizeInBytes} bytes is too large to be decoded`)
    return batch.count ?? 0
  }
  try {
    if (batch instanceof RecordBatch) return verifyV2Records(batch, report)
    return verifyLegacyRecords(batch, report)
  } catch (error) {
    if (!isDataError(error)) throw error
    if (error instanceof DecompressedTooLargeError) report('L11-not-decoded', error.message)
    else if (error instanceof CompressionFailedError) report('L11-decompression', error.message)
    else if (isWrapper(batch)) report('L21-inner-message', error.message)
    else report('L10-malformed-record', error.message)
    return batch.count ?? 0
  }
}

function isWrapper(batch: Batch): boolean {
  return batch instanceof LegacyBatch && batch.isCompressed
}

function verifyV2Records(batch: RecordBatch, report: ReportFinding): number {
  // The check of the batch's header reports an unknown codec.
  if (batch.compressionId >= COMPRESSION_TYPES.length) return batch.count
  const { count, lastOffsetDelta, baseTimestamp } = batch
  // If no record was removed, the first one has the base timestamp, unless that field holds a
  // delete horizon.
  const isWhole = count === lastOffsetDelta + 1
  const cursor = batch.cursor()
  let last = -1
  let index = 0
  let max: bigint | undefined
  while (cursor.next()) {
    const delta = cursor.offsetDelta
    if (delta <= last || delta > lastOffsetDelta) {
      report(
        'L9-record-offset',
        `record ${index} has offset delta ${delta}, but it must be above ${last} and at most ${lastOffsetDelta}`,
      )
    }
    last = delta
    const timestampDelta = cursor.bigTimestampDelta ?? BigInt(cursor.timestampDelta)
    const timestamp = BigInt.asIntN(64, baseTimestamp + timestampDelta)
    if (index === 0 && isWhole && timestampDelta !== 0n && !batch.hasDeleteHorizon) {
      report(
        'L12-timestamp',
        `the batch's base timestamp is ${baseTimestamp}, but its first record has ${timestamp}`,
      )
    }
    if (max === undefined || timestamp > max) max = timestamp
    index++
  }
  if (max !== undefined && batch.timestampType === 'CreateTime' && max !== batch.maxTimestamp) {
    report(
      'L12-timestamp',
      `the largest timestamp of the records is ${max}, but the batch header has ${batch.maxTimestamp}`,
    )
  }
  return index
}

function verifyLegacyRecords(batch: Batch, report: ReportFinding): number {
  if (!(batch instanceof LegacyBatch)) return 0
  if (legacyCodec(batch) >= COMPRESSION_TYPES.length - 1) return 1
  try {
    batch.ensureInnerValid()
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
    report('L21-inner-message', error.message)
  }
  let records = 0
  let last = -1n
  for (const record of batch.records()) {
    if (record.offset <= last) {
      report('L21-inner-message', `message ${records} has offset ${record.offset}, after ${last}`)
    }
    last = record.offset
    records++
  }
  if (batch.isCompressed && last !== batch.lastOffset) {
    report(
      'L21-inner-message',
      `the last inner message has offset ${last}, but its wrapper has ${batch.lastOffset}`,
    )
  }
  return records
}
