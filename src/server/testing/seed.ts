/**
 * Appends records to a topic from inside the broker's process, without a client. The test function
 * `seed` and the schema registry both write in this way.
 */
import { inspect, types } from 'node:util'
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import { BrokerRefusedError, InvalidArgumentError } from '../../base/errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { partitionForKey } from '../../records/murmur2.ts'
import type { RecordInput } from '../../records/record.ts'
import { whenReplicated } from '../replicas/delayed-produce.ts'
import { isInternalTopic, type Partition } from '../replicas/partition.ts'
import { isPlainObject } from '../../base/text/options.ts'
import type { SeedRecord } from './test-records.ts'
import {
  ensureWritable,
  findLeaderReplica,
  type LeaderReplica,
  partitionIndexesOf,
  type TestTarget,
  waitFor,
} from './test-target.ts'

/** The default `batch.size` of Kafka's producer. */
const BATCH_BYTES = 16_384
/**
 * The fields that a record may have. `offset` is ignored, and is allowed so that records which were
 * read can be seeded again.
 */
const FIELDS = ['key', 'value', 'headers', 'partition', 'timestamp', 'offset']

interface CheckedRecord extends RecordInput {
  readonly partition: number
  readonly timestamp: bigint
}

/** See `TestFunctions.seed`. Every batch is built and checked before the first one is appended. */
export async function seed(
  target: TestTarget,
  topic: string,
  records: readonly SeedRecord[],
): Promise<void> {
  ensureWritable(target, 'seed')
  const byPartition = partitionIndexesOf(target, topic).map((): CheckedRecord[] => [])
  if (isInternalTopic(topic)) throw new InvalidArgumentError(`only brokers write to ${topic}`)
  const given: unknown = records
  if (!Array.isArray(given)) throw wrong('the records', 'an array', given)
  for (const [i, record] of records.entries()) {
    const checked = checkedRecord(record, `record ${i}`, byPartition.length)
    byPartition[checked.partition]?.push(checked)
  }
  const parts: (readonly [LeaderReplica, Buffer[]])[] = []
  for (const [index, own] of byPartition.entries()) {
    if (own.length === 0) continue
    const leader = await waitFor(target, () => findWritableLeader(target, topic, index))
    parts.push([leader, batchesOf(own, leader.partition)])
  }
  for (const [leader, batches] of parts) await append(leader, batches, target.timeoutMs)
}

function findWritableLeader(
  target: TestTarget,
  topic: string,
  index: number,
): LeaderReplica | string {
  const leader = findLeaderReplica(target, topic, index)
  if (typeof leader === 'string' || leader.partition.followers?.hasMinIsr !== false) return leader
  return `the ISR of ${leader.partition.key} is smaller than min.insync.replicas`
}

function checkedRecord(record: SeedRecord, name: string, partitionCount: number): CheckedRecord {
  const given: unknown = record
  if (!isPlainObject(given) || Object.keys(given).some((field) => !FIELDS.includes(field))) {
    throw wrong(name, 'an object with some of key, value, headers, partition and timestamp', given)
  }
  const key = bytesOf(record.key, `the key of ${name}`)
  const { partition = key === null ? 0 : partitionForKey(key, partitionCount) } = record
  const { headers = {} } = record
  if (!Number.isInteger(partition) || partition < 0 || partition >= partitionCount) {
    throw wrong(`the partition of ${name}`, `from 0 to ${partitionCount - 1}`, partition)
  }
  const timestamp = timestampOf(record.timestamp, `the timestamp of ${name}`)
  if (!isPlainObject(headers))
    throw wrong(`the headers of ${name}`, 'an object of values by name', headers)
  return {
    key,
    partition,
    timestamp,
    value: bytesOf(record.value, `the value of ${name}`),
    headers: Object.entries(headers).flatMap(([header, values]) =>
      [values].flat().map((value) => ({
        key: Buffer.from(header),
        value: bytesOf(value, `the header ${header} of ${name}`),
      })),
    ),
  }
}

function timestampOf(value: unknown, name: string): bigint {
  if (value === undefined) return BigInt(wallClockMs())
  const ms = types.isDate(value) ? value.getTime() : value
  if (typeof ms === 'bigint') return ms
  if (typeof ms === 'number' && Number.isInteger(ms)) return BigInt(ms)
  // kafkajs gives "-1" for a record without a timestamp. Up to 18 digits always fit an int64.
  if (typeof ms === 'string' && /^(-1|\d{1,18})$/.test(ms)) return BigInt(ms)
  throw wrong(name, 'a Date or whole milliseconds since 1970', value)
}

function bytesOf(value: unknown, name: string): Uint8Array | null {
  if (value === undefined || value === null) return null
  if (typeof value === 'string') return Buffer.from(value)
  if (types.isUint8Array(value)) return value
  throw wrong(name, 'a string, a Buffer or null', value)
}

function wrong(name: string, expected: string, value: unknown): InvalidArgumentError {
  const limits = { depth: 0, maxArrayLength: 3, maxStringLength: 50, breakLength: Infinity }
  return new InvalidArgumentError(`${name} must be ${expected}, not ${inspect(value, limits)}`)
}

function batchesOf(records: readonly CheckedRecord[], { topic, log }: Partition): Buffer[] {
  const { compact, maxMessageBytes } = log.config
  if (compact && records.some(({ key }) => key === null)) {
    throw new InvalidArgumentError(`${topic} is compacted, so each record needs a key`)
  }
  const maxBytes = Math.min(BATCH_BYTES, maxMessageBytes)
  const builders: BatchBuilder[] = []
  for (const record of records) {
    if (builders.at(-1)?.appendWithin(maxBytes, record.timestamp, record) === true) continue
    const builder = new BatchBuilder()
    builder.append(record.timestamp, record)
    builders.push(builder)
    if (builder.uncompressedSize <= maxMessageBytes) continue
    throw new InvalidArgumentError(
      `a record takes ${builder.uncompressedSize} bytes, but max.message.bytes of ${topic} is ${maxMessageBytes}`,
      { kafkaError: 'MESSAGE_TOO_LARGE' },
    )
  }
  return builders.flatMap((builder) => builder.build() ?? [])
}

async function append(
  { broker: { replicas }, partition }: LeaderReplica,
  batches: readonly Buffer[],
  timeoutMs: number,
): Promise<void> {
  const refused = (kafkaError: ErrorName, detail?: string): BrokerRefusedError =>
    new BrokerRefusedError(`appending to ${partition.key} has failed: ${detail ?? kafkaError}`, {
      kafkaError,
      hint: 'some of the records may have been written',
    })
  for (const batch of batches) {
    const { errorCode, recordErrors } = await replicas.appendAndFlush(partition, batch, {})
    if (errorCode !== ERROR_CODES.NONE)
      throw refused(errorName(errorCode), recordErrors?.[0]?.message)
  }
  const appended = { partition, endOffset: partition.log.logEndOffset }
  const [error = 'NONE'] = await whenReplicated(replicas, [appended], timeoutMs)
  if (error !== 'NONE') throw refused(error)
}
