import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { dumpFile, topicOfFile } from '../../src/operations/dump/file.ts'
import { withDecoder } from '../../src/read/print/decoder-choice.ts'
import { dumpTarget } from '../../src/sources/locate/files/dump-target.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { kafkaFormat } from '../../src/render/dump/kafka.ts'
import { ndjsonFormat } from '../../src/render/dump/ndjson.ts'
import { textDumpFormat } from '../../src/render/dump/text.ts'
import { diskFileSystem } from '../../src/storage/files/disk.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

/** What the decoders of kafka-dump-log.sh print where the recorded broker has no such topic; recorded from Kafka 4.1 and 4.4. */

const LOG = '00000000000000000000.log'

function dump(path: string, format = kafkaFormat): string {
  const target = dumpTarget(path)
  if (target === undefined) throw new Error(`not to be dumped: ${path}`)
  const output = dumpFile(diskFileSystem, target, format, {
    deep: true,
    printData: true,
    encodings: withDecoder({ key: 'utf8', value: 'utf8' }, 'auto', topicOfFile(target)),
    asKafka: true,
    skipDamaged: false,
    isBeingWritten: false,
    checkIndexes: false,
  })
  let text = ''
  for (const piece of output) {
    if (piece.kind === 'problem') throw piece.error
    text += piece.text
  }
  return text.replaceAll(path, LOG)
}

/** The log of a topic with these records. */
function logOf(
  topic: string,
  records: readonly (readonly [key: string | null, value: string | null])[],
): string {
  const dir = join(temporaryDir(), `${topic}-0`)
  mkdirSync(dir)
  const builder = new BatchBuilder({})
  const bytes = (text: string | null): Buffer | null =>
    text === null ? null : Buffer.from(text, 'base64')
  for (const [key, value] of records) builder.append(0n, { key: bytes(key), value: bytes(value) })
  writeFileSync(join(dir, LOG), builder.build() ?? Buffer.alloc(0))
  return join(dir, LOG)
}

/** The text after the fields of the records themselves. */
function contents(dumped: string): string[] {
  return dumped.split('\n').flatMap((line) => /headerKeys: \[\] (.*)$/.exec(line)?.[1] ?? [])
}

it('share groups', () => {
  const expected = gunzipSync(
    readFileSync(join(FIXTURES, 'expected/share-groups.__share_group_state-0.dump.txt.gz')),
  )
  const ours = dump(join(FIXTURES, 'share-groups/__share_group_state-0', LOG))
  expect(ours.split('\n')).toEqual(expected.toString().split('\n'))
})

it('remote segments', () => {
  const vectors: readonly (readonly [value: string, text: string])[] = [
    [
      'AQAAB29yZGVyc7/5oJnWs0ltkrmQ+016LRsAAAADAGQZdJmdOEbNhAvmzzfiYOsAAAAAAAAAAAoAAAAAAAAAYwAAAAEAAAGh+/OTEgAAAaH785PcAwAAAAAAAAAAAAAACgAAAAAEAAAAAAAAADkAAAEAAAQBAgMAAQABAQ==',
      'RemoteLogSegmentMetadata{remoteLogSegmentId=RemoteLogSegmentId{topicIdPartition=v_mgmdazSW2SuZD7TXotGw:orders-3, id=ZBl0mZ04Rs2EC-bPN-Jg6w}, startOffset=10, endOffset=99, brokerId=1, maxTimestampMs=1795228406546, eventTimestampMs=1795228406748, segmentLeaderEpochs={0=10, 4=57}, segmentSizeInBytes=65536, customMetadata=Optional[CustomMetadata{3 bytes}], state=COPY_SEGMENT_STARTED, txnIdxEmpty=true}',
    ],
    [
      'AQAAB29yZGVyc7/5oJnWs0ltkrmQ+016LRsAAAADAGQZdJmdOEbNhAvmzzfiYOsAAAAAAAAAAAoAAAAAAAAAYwAAAAEAAAGh+/OTEgAAAaH785PcAwAAAAAAAAAAAAAACgAAAAAEAAAAAAAAADkAAAEAAAABAA==',
      'RemoteLogSegmentMetadata{remoteLogSegmentId=RemoteLogSegmentId{topicIdPartition=v_mgmdazSW2SuZD7TXotGw:orders-3, id=ZBl0mZ04Rs2EC-bPN-Jg6w}, startOffset=10, endOffset=99, brokerId=1, maxTimestampMs=1795228406546, eventTimestampMs=1795228406748, segmentLeaderEpochs={0=10, 4=57}, segmentSizeInBytes=65536, customMetadata=Optional.empty, state=COPY_SEGMENT_FINISHED, txnIdxEmpty=false}',
    ],
    [
      'AQEAB29yZGVyc7/5oJnWs0ltkrmQ+016LRsAAAADAGQZdJmdOEbNhAvmzzfiYOsAAAAAAgAAAaH785PdBAECAwIA',
      'RemoteLogSegmentMetadataUpdate{remoteLogSegmentId=RemoteLogSegmentId{topicIdPartition=v_mgmdazSW2SuZD7TXotGw:orders-3, id=ZBl0mZ04Rs2EC-bPN-Jg6w}, customMetadata=Optional[CustomMetadata{3 bytes}], state=DELETE_SEGMENT_STARTED, eventTimestampMs=1795228406749, brokerId=2}',
    ],
    [
      'AQIAB29yZGVyc7/5oJnWs0ltkrmQ+016LRsAAAADAAAAAAMAAAGh+/OT3gIA',
      'RemotePartitionDeleteMetadata{topicPartition=v_mgmdazSW2SuZD7TXotGw:orders-3, state=DELETE_PARTITION_FINISHED, eventTimestampMs=1795228406750, brokerId=3}',
    ],
    [
      'AQMAZBl0mZ04Rs2EC+bPN+Jg6wAAAAAAAAAKAAAAAAAAAGMAAAABAAABofvzkxIAAAGh+/OT3AMAAAAAAAAAAAAAAAoAAAAABAAAAAAAAAA5AAABAAAEAQIDAQEAAQE=',
      'RemoteLogSegmentMetadataSnapshot{segmentId=ZBl0mZ04Rs2EC-bPN-Jg6w, startOffset=10, endOffset=99, maxTimestampMs=1795228406546, segmentLeaderEpochs={0=10, 4=57}, segmentSizeInBytes=65536, customMetadata=Optional[CustomMetadata{3 bytes}], state=COPY_SEGMENT_FINISHED, txnIdxEmpty=true}',
    ],
  ]
  const path = logOf(
    '__remote_log_metadata',
    vectors.map(([value]) => [null, value]),
  )
  expect(contents(dump(path))).toEqual(vectors.map(([, text]) => `payload: ${text}`))
})

it('types and versions of a newer Kafka', () => {
  const groups = logOf('__consumer_offsets', [
    [Buffer.from([0, 99, 1]).toString('base64'), 'AAA='],
    [
      Buffer.from([0, 2, 0, 1, 0x61]).toString('base64'),
      Buffer.from([0, 99, 0]).toString('base64'),
    ],
  ])
  expect(contents(dump(groups))).toEqual([
    'key: Unknown record type 99 at offset 0, skipping.',
    'key: Error at offset 1, skipping. Found an unknown record version 99 for 2 type',
  ])
  const metadata = logOf('__cluster_metadata', [
    [null, Buffer.from([1, 99, 0]).toString('base64')],
    [null, Buffer.from([1, 0, 99]).toString('base64')],
  ])
  expect(contents(dump(metadata))).toEqual([
    'payload: Error at 0, skipping. org.apache.kafka.common.errors.UnsupportedVersionException: Unknown metadata id 99',
    'payload: Error at 1, skipping. Failed to deserialize record with type 0',
  ])
  // Their bytes are shown in the other formats.
  expect(dump(groups, textDumpFormat)).toContain('key     \\u{0}c\\u{1}\n')
  expect(dump(groups, ndjsonFormat)).toContain('"key":"\\u0000c\\u0001"')
})

it('names and data in text and JSON', () => {
  const path = join(FIXTURES, 'broker-4.1.0/__consumer_offsets-0', LOG)
  expect(dump(path, textDumpFormat)).toContain(
    '      OffsetCommit {"group":"billing","topic":"payments","partition":0}\n' +
      '      {"offset":882,"leaderEpoch":0,"metadata":"","commitTimestamp":1795228480388}\n',
  )
  expect(dump(path, ndjsonFormat)).toContain(
    '"key":{"type":"OffsetCommit","data":{"group":"billing","topic":"payments","partition":0}},' +
      '"value":{"version":4,"data":{"offset":882,',
  )
  const metadata = join(FIXTURES, 'broker-4.1.0/__cluster_metadata-0', LOG)
  expect(dump(metadata, ndjsonFormat)).toContain(
    '"key":null,"value":{"type":"TopicRecord","version":0,"data":{"name":"orders-none",',
  )
})
