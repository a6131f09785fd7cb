/**
 * Recognizes the records of Kafka's internal topics in a log whose directory name does not show its
 * topic, so that a command can suggest the right `--decoder`.
 */
import { bestEffort } from '../../base/machine-failure.ts'
import { decodeInternalRecord } from '../../kafka/internal-topics/internal-records.ts'
import {
  INTERNAL_DECODERS,
  type InternalDecoder,
} from '../../kafka/internal-topics/internal-topics.ts'
import type { Batch } from '../../records/batch.ts'
import type { LogRecord } from '../../records/record.ts'
import type { NamedLog } from '../../sources/locate/source.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import type { PartitionSource } from '../partition-source.ts'

const SAMPLED_RECORDS = 10
const SAMPLED_BATCHES = 100
/** The maximum decompressed size of a sampled batch. A hint is not worth decompressing more. */
const MAX_SAMPLE_BYTES = 1024 * 1024

/**
 * Returns the decoders that can read all of the first records of a log; undefined if no record was
 * found.
 */
export function findDecoders({
  partition: { fs, dir },
  segment,
}: NamedLog): readonly InternalDecoder[] | undefined {
  let decoders = INTERNAL_DECODERS
  let [records, batches] = [0, 0]
  const sample = (batch: Batch): boolean => {
    if (batch.isControl) return true
    for (const record of batch.records({ maxDecompressedBytes: MAX_SAMPLE_BYTES })) {
      decoders = decoders.filter((decoder) => isReadBy(decoder, record))
      if (++records === SAMPLED_RECORDS || decoders.length === 0) return false
    }
    return true
  }
  bestEffort(() => {
    const options = { read: 'whole', startOffset: segment ?? 0n } as const
    for (const event of new PartitionWalk(readOnlyContext(fs, dir), options))
      if (event.kind !== 'batch' || !sample(event.batch) || ++batches === SAMPLED_BATCHES) break
  })
  return records === 0 ? undefined : decoders
}

/**
 * Returns a note that suggests a decoder, if one fits the first non-empty log whose directory is
 * not named like a partition. The list is empty otherwise.
 */
export function decoderNotes(sources: readonly PartitionSource[]): string[] {
  for (const { partitionDir } of sources) {
    if (partitionDir === undefined || partitionDir.partition >= 0) continue
    const decoders = findDecoders({ partition: partitionDir, segment: undefined })
    if (decoders === undefined) continue
    if (decoders.length === 0) break
    const flags = decoders.map((each) => `--decoder ${each}`).join(' or ')
    return [
      `${partitionDir.displayPath} seems to hold an internal topic of Kafka; ${flags} decodes its records`,
    ]
  }
  return []
}

function isReadBy(decoder: InternalDecoder, record: LogRecord): boolean {
  // Every internal record begins with a small version number, so this test avoids loading a decoder
  // for plain text.
  if (record.key === null ? record.value?.[0] !== 1 : record.key[0] !== 0) return false
  return decodeInternalRecord(decoder, record).kind === 'record'
}
