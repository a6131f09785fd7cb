import {
  acquireTextBuffer,
  releaseTextBuffer,
  type TextBuffer,
} from '../../base/text/text-buffer.ts'
import type { Batch } from '../../records/batch.ts'
import type { DumpEntry } from '../../operations/dump/entries.ts'
import type { DumpFormat, DumpFormatOptions } from '../../operations/dump/format.ts'
import type { DumpedBatch } from '../../operations/dump/log.ts'
import type { DumpTarget } from '../../sources/locate/files/dump-target.ts'
import { writeRecordJson } from '../../read/print/record-json.ts'
import { type NextView, viewsOfRecords } from '../../read/selection/record-view.ts'

/**
 * The NDJSON format of `dump`, with one line for each batch or entry. Batches have Kafka's field
 * names, and those of magic 0 and 1 have no `count` and no producer fields. int64 values have all
 * their digits.
 */
export const ndjsonFormat: DumpFormat = {
  begin: () => '',

  *batch(item, target, options) {
    const fields = batchFields(item, target)
    const { unproven } = item
    // A damaged or misplaced batch has `unproven` if the dump was asked to show records that it
    // cannot trust.
    const listedBatch = unproven ?? (item.valid ? item.batch : undefined)
    if (!options.deep || listedBatch === undefined) {
      yield `${fields}}\n`
      return
    }
    // No part of the line is written if a record cannot be read.
    const out = acquireTextBuffer()
    try {
      out.text(`${fields},"${unproven === undefined ? 'records' : 'unproven'}":[`)
      writeRecords(out, viewsOfRecords(listedBatch, item.decoded ?? listedBatch.records()), options)
      out.ascii(']}\n')
      yield* out.parts()
    } finally {
      releaseTextBuffer(out)
    }
  },

  entry: (entry, target) => `{"file":${JSON.stringify(target.path)}${entryFields(entry)}}\n`,
  tail: () => '',
  empty: () => '',
  unused: () => '',
}

function batchFields({ batch, position, valid }: DumpedBatch, target: DumpTarget): string {
  const v2 =
    batch.magic >= 2
      ? `,"count":${batch.count},"baseSequence":${batch.baseSequence},"lastSequence":${batch.lastSequence}` +
        `,"producerId":${batch.producerId},"producerEpoch":${batch.producerEpoch}` +
        `,"partitionLeaderEpoch":${batch.partitionLeaderEpoch}` +
        `,"isTransactional":${batch.isTransactional},"isControl":${batch.isControl}`
      : ''
  const horizon =
    batch.deleteHorizonMs === undefined ? '' : `,"deleteHorizonMs":${batch.deleteHorizonMs}`
  return (
    `{"segment":${JSON.stringify(target.name)},"position":${position}` +
    `,"baseOffset":${valid ? batch.baseOffset : headerBaseOffset(batch)},"lastOffset":${batch.lastOffset}${v2}${horizon}` +
    `,"timestampType":"${batch.timestampType}","maxTimestamp":${batch.maxTimestamp}` +
    `,"sizeInBytes":${batch.sizeInBytes},"magic":${batch.magic}` +
    `,"compression":"${batch.compressionType}","crc":${batch.crc},"valid":${valid}`
  )
}

/**
 * Returns the base offset of a damaged batch without decompressing it. The header of magic 0 or 1
 * has only the last offset.
 */
function headerBaseOffset(batch: Batch): bigint {
  return batch.magic >= 2 ? batch.baseOffset : batch.lastOffset
}

function writeRecords(out: TextBuffer, next: NextView, { encodings }: DumpFormatOptions): void {
  for (let view = next(), head = '{'; view !== undefined; view = next(), head = ',{') {
    out.ascii(head)
    writeRecordJson(out, view, encodings)
  }
}

/** Returns the JSON fields of an entry, each with a leading comma. */
export function entryFields(entry: DumpEntry): string {
  switch (entry.kind) {
    case 'offset':
      return `,"offset":${entry.offset},"position":${entry.position}`
    case 'time':
      return `,"timestamp":${entry.timestamp},"offset":${entry.offset}`
    case 'txn':
      return (
        `,"version":0,"producerId":${entry.producerId},"firstOffset":${entry.firstOffset}` +
        `,"lastOffset":${entry.lastOffset},"lastStableOffset":${entry.lastStableOffset}`
      )
    case 'producer': {
      const { currentTxnFirstOffset: txn } = entry
      return (
        `,"producerId":${entry.producerId},"producerEpoch":${entry.producerEpoch}` +
        `,"coordinatorEpoch":${entry.coordinatorEpoch},"lastSequence":${entry.lastSequence}` +
        `,"lastOffset":${entry.lastOffset},"offsetDelta":${entry.offsetDelta}` +
        `,"lastTimestamp":${entry.timestamp},"currentTxnFirstOffset":${txn < 0n ? null : txn}`
      )
    }
    case 'epoch':
      return `,"epoch":${entry.epoch},"startOffset":${entry.startOffset}`
    case 'topic':
      return `,"version":${entry.version},"topicId":${JSON.stringify(entry.topicId)}`
    case 'property':
      return `,"name":${JSON.stringify(entry.name)},"value":${JSON.stringify(entry.value)}`
    case 'checkpoint':
      return `,"topic":${JSON.stringify(entry.topic)},"partition":${entry.partition},"offset":${entry.offset}`
  }
}
