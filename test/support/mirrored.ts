import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { MirrorStateFile } from '../../src/mirror/state-file.ts'
import { readMirrorOrigin } from '../../src/mirror/mirror-dir.ts'
import { mirror, type MirrorOptions, type MirrorResult } from '../../src/mirror/mirror.ts'
import { GroupReplay } from '../../src/kafka/internal-topics/groups/replay.ts'
import { OFFSET_COMMIT_REQUEST } from '../../src/kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../src/kafka/protocol/messages/offset-commit-response.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { Log } from '../../src/storage/index.ts'
import type { Broker, BrokerOptions } from '../../src/server/index.ts'
import { connected, served } from './server/served.ts'

export const addressOf = (broker: Broker): string => `127.0.0.1:${broker.address.port}`

export const source = (options: Partial<BrokerOptions> = {}): Promise<Broker> =>
  served({ brokerConfig: { 'offsets.topic.num.partitions': '1' }, ...options })

/** Appends batches of three records to a partition. */
export function produce(broker: Broker, topic: string, batches: number, partition = 0): void {
  const { replicas } = broker.services
  const target = replicas.partition(topic, partition)
  if (typeof target === 'string') throw new Error(target)
  for (let i = 0; i < batches; i++) {
    const builder = new BatchBuilder({ compressionType: i % 2 === 0 ? 'none' : 'gzip' })
    for (let n = 0; n < 3; n++) {
      builder.append(1767225600000n, {
        key: null,
        value: Buffer.from(`${target.log.logEndOffset}`),
      })
    }
    expect(replicas.append(target, builder.build() ?? Buffer.alloc(0)).errorCode).toBe(0)
  }
}

export async function commit(broker: Broker, group: string, offset: bigint): Promise<void> {
  for (const step of broker.services.topics.ensureInternal('__consumer_offsets')) await step
  const client = await connected(broker)
  const messages = { request: OFFSET_COMMIT_REQUEST, response: OFFSET_COMMIT_RESPONSE }
  const { topics } = await client.call(messages, 8, {
    groupId: group,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [
      {
        name: 'orders',
        topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
        partitions: [
          {
            partitionIndex: 0,
            committedOffset: offset,
            committedLeaderEpoch: -1,
            committedMetadata: 'here',
          },
        ],
      },
    ],
  })
  expect(topics[0]?.partitions[0]?.errorCode).toBe(0)
}

/** What a group has committed in a directory that may be written to. */
export function committed(logDir: string, group: string): bigint | undefined {
  const log = Log.open(join(logDir, '__consumer_offsets-0'), { readOnly: true })
  const replay = new GroupReplay()
  for (const batch of log.batches()) replay.add(0, batch)
  log.close()
  return replay.offsets.get({ group, topic: 'orders', partition: 0 })?.offset
}

/** The bytes of a partition's segments, by name. */
export function logsOf(dir: string): Record<string, string> {
  const names = readdirSync(dir).filter((name) => name.endsWith('.log'))
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(dir, name), 'hex')]))
}

/** One run. The mirror is a replica, unless it has or gets a duration. */
export async function once(
  broker: Broker,
  logDir: string,
  options: MirrorOptions = {},
): Promise<MirrorResult & { readonly notes: readonly string[] }> {
  const notes: string[] = []
  const onNote = (text: string): void => void notes.push(text)
  const result = await mirror({ bootstrap: addressOf(broker) }, logDir, {
    once: true,
    keepMs: (readMirrorOrigin(logDir)?.keepMs ?? 0) > 0 ? undefined : 0,
    onNote,
    ...options,
  })
  return { ...result, notes }
}

/** Changes what a closed mirror has recorded of a topic. */
export function changeStored(logDir: string, topic: string, change: object): void {
  const account = new MirrorStateFile(logDir, { once: true, onNote: () => undefined })
  account.change(topic, change)
  account.save({ isComplete: false })
}
