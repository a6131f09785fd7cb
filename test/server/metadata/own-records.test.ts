import { expect, it } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import {
  NEWEST_LEVEL,
  RECORD_LEVELS,
} from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { encodeOwnRecords, topicRecords } from '../../../src/server/metadata/change-records.ts'

const LEVELS = [RECORD_LEVELS.directories - 1, RECORD_LEVELS.directories, NEWEST_LEVEL]

it.each(LEVELS)('copied records of partitions have their own bytes at level %i', (level) => {
  const node = { nodeId: 1, directoryId: randomUuid(), brokerEpoch: 1n, level }
  const topic = { leaderEpochs: [0, 0, 3, 3, 0], configs: new Map<string, string>() }
  const records = ['a', 'b'].flatMap((name) =>
    topicRecords({ ...topic, name, topicId: randomUuid() }, node),
  )
  expect(encodeOwnRecords(records, level)).toEqual(
    records.map((record) => encodeMetadataRecord(record, level)),
  )
})
