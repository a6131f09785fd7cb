import { appendFileSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { onTestFinished, vi } from 'vitest'
import { withCluster } from '../../src/kafka/client/cluster.ts'
import { commitGroupOffsets } from '../../src/kafka/client/group-coordinator.ts'
import { describeTopicConfigs } from '../../src/kafka/client/topic-admin.ts'
import Groups from '../../src/commands/groups.ts'
import Read from '../../src/commands/read.ts'
import Restore from '../../src/commands/restore.ts'
import {
  BatchBuilder,
  type BatchBuilderOptions,
  buildEndTransactionMarker,
} from '../../src/records/batch-builder.ts'
import { batchesIn } from '../../src/records/batches.ts'
import type { BrokerOptions } from '../../src/server/index.ts'
import { temporaryDir } from './dirs/temporary.ts'
import { adminOf } from './follower.ts'
import { runCommand } from './run-command.ts'
import { served } from './server/served.ts'

interface PrintedRecord {
  partition?: number
  offset: number
  timestamp: unknown
  key: unknown
  value: unknown
  headers: unknown
}

/** The committed records that `read` finds with these arguments. */
export async function recordsIn(...argv: string[]) {
  const { stdout } = await runCommand(Read, [
    ...argv,
    '--format',
    'ndjson',
    '--isolation',
    'read_committed',
  ])
  return stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as PrintedRecord)
}

export function withoutOffsets(records: readonly PrintedRecord[]) {
  return records.map(({ partition = 0, timestamp, key, value, headers }) => ({
    partition,
    timestamp,
    key,
    value,
    headers,
  }))
}

/** The batches in the first segment of a partition. */
export function storedBatches(logDir: string, partition: string) {
  return [...batchesIn(readFileSync(join(logDir, partition, '00000000000000000000.log')))]
}

export async function offsetsIn(...argv: string[]) {
  const groups = JSON.parse((await runCommand(Groups, [...argv, '--json'])).stdout) as {
    groupId: string
    offsets: { topic: string; partition: number; offset: number; metadata: string }[]
  }[]
  return groups.flatMap(({ groupId, offsets }) => offsets.map((each) => ({ groupId, ...each })))
}

/** What tests do with the cluster at an address. Unless another one is named, the topic is `t`. */
export function clusterAt(bootstrap: string) {
  const flags = ['--bootstrap-server', bootstrap]
  const records = (topic = 't') => recordsIn(...flags, '--topic', topic)
  return {
    ...{ bootstrap, flags, records },
    restore: (...argv: string[]) => runCommand(Restore, [...argv, ...flags]),
    values: async (topic = 't') => (await records(topic)).map(({ value }) => value),
    offsets: async () =>
      (await offsetsIn(...flags)).map(({ groupId, offset }) => `${groupId} ${offset}`),
    configs: async (topic = 't') =>
      (await withCluster({ bootstrap }, (cluster) => describeTopicConfigs(cluster, topic))).own,
    purge: async (offset: string, partition = 0) => {
      const admin = await adminOf(bootstrap)
      await admin.fetchTopicOffsets('t')
      await admin.deleteTopicRecords({ topic: 't', partitions: [{ partition, offset }] })
    },
    commit: (groupId: string, offset: bigint) =>
      withCluster({ bootstrap }, (cluster) =>
        commitGroupOffsets(cluster, groupId, [{ topic: 't', partition: 0, offset }]),
      ),
  }
}

export async function newTarget(options: Partial<BrokerOptions> = {}) {
  const brokerConfig = { 'offsets.topic.num.partitions': '2', ...options.brokerConfig }
  const broker = await served({ ...options, brokerConfig })
  return { broker, ...clusterAt(broker.bootstrapServers.join()) }
}

/** From now on restores run as on another machine, without the journals of earlier ones. */
export function newStateDirectory(dir = temporaryDir()) {
  vi.stubEnv('XDG_STATE_HOME', dir)
  onTestFinished(() => void vi.unstubAllEnvs())
  return dir
}

/** A log directory with three recent records in the topic `t`. The group `g` has read the first. */
export async function smallBackup(config: Record<string, string> = {}, partitions = 1) {
  const dir = temporaryDir()
  const source = await newTarget({ dir, topics: { t: { config, partitions } } })
  await source.broker.seed(
    't',
    ['a', 'b', 'c'].map((value) => ({ key: 'k', value, partition: 0 })),
  )
  await source.commit('g', 1n)
  await source.broker.close()
  return dir
}

/** Writes the batches of a partition directory `t-0` one by one. */
export function writtenLog() {
  const dir = join(temporaryDir(), 't-0')
  mkdirSync(dir)
  const file = join(dir, '00000000000000000000.log')
  let baseOffset = 0n
  return {
    ...{ dir, file },
    /** Each record is its value and its timestamp. A producer id makes the batch transactional. */
    batch(records: Record<string, number>, options: BatchBuilderOptions = {}) {
      const ofProducer = options.producerId !== undefined && {
        producerEpoch: 0,
        baseSequence: 0,
        isTransactional: true,
      }
      const builder = new BatchBuilder({
        baseOffset,
        partitionLeaderEpoch: 0,
        ...ofProducer,
        ...options,
      })
      for (const [value, ms] of Object.entries(records))
        builder.append(BigInt(ms), { value: Buffer.from(value) })
      baseOffset += BigInt(builder.count)
      appendFileSync(file, builder.build() ?? '')
    },
    marker(producerId: bigint, type: 'COMMIT' | 'ABORT', ms: number) {
      const fields = {
        producerId,
        producerEpoch: 0,
        timestamp: BigInt(ms),
        baseOffset: baseOffset++,
        partitionLeaderEpoch: 0,
      }
      appendFileSync(file, buildEndTransactionMarker({ type, coordinatorEpoch: 0 }, fields))
    },
  }
}

/** Joins a group with a consumer that commits nothing. */
export async function memberOf(groupId: string, bootstrap: string, topic = 't') {
  const consumer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).consumer({
    groupId,
    maxWaitTimeInMs: 50,
  })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic })
  await consumer.run({ autoCommit: false, eachMessage: () => Promise.resolve() })
  return consumer
}
