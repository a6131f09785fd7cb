import { recordVersion } from '../../src/kafka/internal-topics/metadata/record-version.ts'
import { metadataLevel } from '../../src/kafka/internal-topics/metadata/releases.ts'
import { snapshotRecords } from '../../src/kafka/internal-topics/metadata/snapshot-records.ts'
import type { MetadataState } from '../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { messageToJson } from '../../src/kafka/protocol/message-json.ts'
import { METADATA_RECORDS } from '../../src/kafka/protocol/messages/metadata-records.ts'

/** What a snapshot of a state holds, a record a line as Kafka's converters print it. */
export function metadataLines(state: MetadataState): string[] {
  const level = metadataLevel(state.features)
  return Array.from(snapshotRecords(state), (record) => {
    const { type, value } = record
    const version = recordVersion(record, level)
    const data = messageToJson(METADATA_RECORDS[type], value, version)
    return `{"type":"${type}","version":${version},"data":${data}}`
  })
}

/** Such lines without the order that Kafka's hash tables give them, and the lists in them. */
export function orderedMetadata(lines: readonly string[]): unknown[] {
  const withOrder = (key: string, value: unknown): unknown =>
    ['features', 'entity'].includes(key) && Array.isArray(value)
      ? value.map((each) => JSON.stringify(each)).sort()
      : value
  return [...lines].sort().map((line) => JSON.parse(line, withOrder) as unknown)
}
