/** What `store-release.ts` lets a release store, and `test/compatibility/stored.test.ts` expects to find. */

export const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

export const FIRST_LOG = `${'0'.repeat(20)}.log`

export const FIRST_TIMESTAMP = 1_767_225_600_000

export const NOW = ['--now', '2026-01-01T01:00:00Z']

/** The records of each partition `plain/CODEC-0`, as lines of ndjson have them. */
export const RECORDS = Array.from({ length: 40 }, (_, i) => ({
  timestamp: FIRST_TIMESTAMP + i,
  key: i % 7 === 3 ? null : `key-${i % 5}`,
  value: i === 9 ? null : i === 10 ? '' : `value ${i}, "ü"\n${'x'.repeat(i)}`,
  headers:
    i % 3 === 0
      ? [
          ['trace', `t${i}`],
          ['trace', ''],
          ['nil', null],
        ]
      : [],
}))

/** The values of `formulas-0`, of which a spreadsheet would compute the first. */
export const FORMULAS = ['=1+1', "'=1+1", '-1']

/** The values of `json-0`. An export must keep its decoded null apart from its tombstone. */
export const JSON_VALUES = ['{"id":1}', 'null', null]

/** The arguments of a `copy` that was killed when two of its partitions had their names. */
export const KILLED_COPY = 'plain/none-0 half-copied --topic t --partitions 4'

/** The login that the file `users` has as a SCRAM verifier. */
export const USER = { mechanism: 'scram-sha-256', username: 'bob', password: 'test two' } as const

/** The offsets of the group `billing` in the first two partitions of `orders`. Each of its three partitions has ten records. */
export const COMMITTED = [
  { partition: 0, offset: '6', metadata: 'note' },
  { partition: 1, offset: '10' },
]

/** The own configs of the topic `none` in `prepareRestore`, which an interrupted restore has replaced. Its journal is in `state`. */
export const OWN_CONFIGS = {
  'retention.ms': '315360000000',
  'message.timestamp.type': 'LogAppendTime',
}

/** The subjects in `_schemas` of the log directory `registry`. One more was deleted softly. */
export const SCHEMAS = {
  avro: { schema: '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}' },
  json: { schemaType: 'JSON', schema: '{"type":"object","properties":{"id":{"type":"integer"}}}' },
  item: { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message Item { string name = 1; }' },
  order: {
    schemaType: 'PROTOBUF',
    schema: 'syntax = "proto3"; import "item.proto"; message Order { repeated Item items = 1; }',
    references: [{ name: 'item.proto', subject: 'item', version: 1 }],
  },
}

/** The value in the topic `t` of the mirror `registry-backup`, which also has the schemas of `registry`. It is `{"id":7}` in `avro`. */
export const FRAMED_VALUE = Buffer.from('00000000010e', 'hex')

/** The configs of the log `library/state`. Each of its batches fills a segment, so that compaction takes all but the last. */
export const COMPACTED = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': 0,
  'segment.bytes': 100,
}

/** The flags of `bench write` whose results are in `bench-levels.json`. */
export const BENCH_LEVELS =
  '--compression gzip --compression-level 1,9 --records 16 --rounds 1 --json'
