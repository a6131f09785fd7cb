import type { LogRecord } from '../../records/record.ts'
import { consume } from '../read/consume.ts'
import { openSelected } from '../read/last-matches.ts'
import { encodeBytes, type Encodings, partitionColumnsOf } from '../read/record-json.ts'
import type { SelectedBatch } from '../read/record-pass.ts'
import { sourcesOf } from '../read/record-source.ts'
import { yieldToEventLoop } from './operation.ts'
import { recordRequestOf, type RecordsOptions } from './record-selection.ts'

/** Bytes in the chosen encoding. Under `utf8`, bytes that are not UTF-8 come as `{ base64 }`. */
type EncodedBytes = string | { readonly base64: string } | null

/** A line of `kafkats read --json --decoder none`. */
export interface RecordJson {
  /** Present, like `partition`, if a log directory or several paths are read. */
  readonly topic?: string
  /** Null for a directory that is not named like a partition. */
  readonly partition?: number | null
  readonly offset: bigint
  readonly timestamp: bigint
  readonly timestampType: 'CreateTime' | 'LogAppendTime' | 'NoTimestampType'
  readonly key: EncodedBytes
  readonly value: EncodedBytes
  readonly headers: readonly (readonly [name: EncodedBytes, value: EncodedBytes])[]
  readonly partitionLeaderEpoch: number
  /** Present, like the three fields after it, if the producer was idempotent. */
  readonly producerId?: bigint
  readonly producerEpoch?: number
  readonly sequence?: number
  readonly isTransactional?: boolean
}

/**
 * The records of partition directories, segments or log directories, one partition after the other. One batch is in memory at a
 * time, and leaving the loop closes the files. At damage it throws after the records before it.
 */
export async function* readRecords(
  path: string | readonly string[],
  options: RecordsOptions = {},
): AsyncGenerator<RecordJson, void, void> {
  const { paths, selection, encodings, isLabelled, ...reading } = recordRequestOf(path, options)
  const { signal, onProgress } = options
  let doneBytes = 0
  const onPassed = (bytes: number): boolean => {
    signal?.throwIfAborted()
    onProgress?.({ doneBytes: (doneBytes += bytes), totalBytes: undefined })
    return true
  }
  for (const source of sourcesOf(paths, options)) {
    const place = isLabelled ? partitionColumnsOf(source.name) : {}
    const found: RecordJson[] = []
    // Stopping the pass at each batch lets the caller set the pace.
    const take = ({ batch, records }: SelectedBatch): boolean => {
      for (const record of records()) found.push({ ...place, ...jsonOf(record, batch, encodings) })
      return onPassed(batch.sizeInBytes) && found.length === 0
    }
    const pass = await openSelected(source, selection)
    try {
      for (let end = 'stopped'; end === 'stopped'; await yieldToEventLoop()) {
        end = await consume(pass, source, { ...reading, take, onPassed, yieldToEventLoop })
        for (const record of found.splice(0)) {
          signal?.throwIfAborted()
          yield record
        }
      }
    } finally {
      pass.close()
    }
  }
}

function jsonOf(
  record: LogRecord,
  batch: SelectedBatch['batch'],
  encodings: Encodings,
): RecordJson {
  const { offset, timestamp, sequence } = record
  const { timestampType, partitionLeaderEpoch, producerId, producerEpoch, isTransactional } = batch
  return {
    offset,
    timestamp,
    timestampType,
    key: encodeBytes(record.key, encodings.key),
    value: encodeBytes(record.value, encodings.value),
    headers: record.headers.map(({ key, value }) => [
      encodeBytes(key, 'utf8'),
      encodeBytes(value, encodings.value),
    ]),
    partitionLeaderEpoch,
    ...(producerId >= 0n && { producerId, producerEpoch, sequence, isTransactional }),
  }
}
