/** Functions for one record or file, which the product does not need because it writes into buffers. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TextBuffer } from '../../src/base/text/text-buffer.ts'
import { readAnyMetadataRecord } from '../../src/kafka/protocol/metadata-record.ts'
import type { LogRecord } from '../../src/records/record.ts'
import { writeRecordText } from '../../src/render/record-text.ts'
import { type Encodings, writeRecordJson } from '../../src/read/print/record-json.ts'
import { type RecordContext, RecordView } from '../../src/read/selection/record-view.ts'
import { encodeSnapshotEntries, writeSnapshotFile } from '../../src/storage/producers/snapshot.ts'
import { diskFileSystem } from '../../src/storage/index.ts'

export function recordToText(record: LogRecord, context: RecordContext, encodings: Encodings) {
  const out = new TextBuffer()
  writeRecordText(out, RecordView.of(record, context), encodings)
  return out.toString()
}

export function recordToJsonLine(record: LogRecord, context: RecordContext, encodings: Encodings) {
  const out = new TextBuffer()
  out.ascii('{')
  writeRecordJson(out, RecordView.of(record, context), encodings)
  return out.toString()
}

/** Fails for a record that a newer Kafka wrote. */
export function readMetadataRecord(value: Buffer) {
  const { record, newer } = readAnyMetadataRecord(value)
  assert(record !== undefined && newer === undefined, 'the metadata record is not known')
  return record
}

/** The bytes of the snapshot file that has these encoded entries. */
export function joinSnapshot(pieces: readonly Buffer[]): Buffer {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'kafkats-snapshot-'))
  try {
    const path = join(dir.path, 'snapshot')
    writeSnapshotFile(diskFileSystem, path, pieces, { sync: false })
    return readFileSync(path)
  } finally {
    dir.remove()
  }
}

export function encodeProducerSnapshot(entries: Parameters<typeof encodeSnapshotEntries>[0]) {
  return joinSnapshot([encodeSnapshotEntries(entries)])
}
