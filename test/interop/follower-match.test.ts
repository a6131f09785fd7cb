import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { randomUuid } from '../../src/base/bytes/uuid.ts'
import { lowest } from '../../src/base/collections/highest.ts'
import Truncate from '../../src/commands/truncate.ts'
import type { RepairResult } from '../../src/operations/repair/result.ts'
import type { MetadataRecord } from '../../src/kafka/protocol/messages/metadata-records.ts'
import { parseJsonExact } from '../../src/render/json.ts'
import { seededRandom } from '../support/fault-file-system.ts'
import { appendRecords } from '../support/dirs/metadata-topic.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { endOf, LATER_EPOCH, randomHistory, writeHistory } from '../support/leader-histories.ts'
import { SEED } from '../support/part.ts'
import { runCommand } from '../support/run-command.ts'

const [LEADER, FOLLOWER] = [1, 2]
const TOPIC = 'histories'
const PARTITIONS = 300
const IN_SYNC = String.raw`ISR (?:updated to |\[)1,2`
const UNASSIGNED_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** A topic whose partitions have had many leaders. The last one is elected again when it starts. */
function topicRecords(topicId: string): (MetadataRecord & { readonly version: number })[] {
  const partitions = Array.from({ length: PARTITIONS }, (_, partitionId) => ({
    type: 'PartitionRecord' as const,
    version: 2,
    value: {
      partitionId,
      topicId,
      replicas: [LEADER, FOLLOWER],
      isr: [LEADER],
      removingReplicas: [],
      addingReplicas: [],
      leader: LEADER,
      leaderRecoveryState: 0,
      leaderEpoch: LATER_EPOCH,
      partitionEpoch: LATER_EPOCH,
      directories: [UNASSIGNED_DIRECTORY, UNASSIGNED_DIRECTORY],
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
    },
  }))
  return [{ type: 'TopicRecord', version: 0, value: { name: TOPIC, topicId } }, ...partitions]
}

/** The offsets in the lines of a broker's output that match, by partition. */
function logged(output: string, line: string): Map<number, bigint[]> {
  const found = new Map<number, bigint[]>()
  const pattern = new RegExp(String.raw`${TOPIC}-(\d+)\b.*${line}`, 'g')
  for (const [, partition, offset = '0'] of output.matchAll(pattern))
    found.set(Number(partition), [...(found.get(Number(partition)) ?? []), BigInt(offset)])
  return found
}

test("--to-match leaves the log end that Kafka's follower chooses", async () => {
  const dir = temporaryDir()
  const cluster = await KafkaCluster.start(dir, {
    idle: [LEADER, FOLLOWER],
    settings: ['log.retention.ms=-1', 'log.index.size.max.bytes=1200', 'log.cleaner.threads=1'],
  })
  onTestFinished(() => cluster.kill())
  const [leader, follower] = [cluster.broker(LEADER), cluster.broker(FOLLOWER)]
  const topicId = randomUuid()
  for (const { node } of cluster.controllers) {
    await node.stop()
    appendRecords(node.root, topicRecords(topicId))
  }
  const histories = Array.from({ length: PARTITIONS }, (_, partition) => {
    const history = randomHistory(seededRandom(SEED + partition * 7919))
    const name = `${TOPIC}-${partition}`
    // The broker records its own election.
    writeHistory(join(leader.root, name), { ...history.leader, electedIn: undefined }, { topicId })
    writeHistory(join(follower.root, name), history.follower, { topicId })
    cpSync(join(follower.root, name), join(dir, 'copies', name), { recursive: true })
    return { ...history, name }
  })
  await Promise.all(
    [...cluster.controllers.map(({ node }) => node), leader].map((it) => it.start()),
  )
  await follower.start()
  await expect
    .poll(() => logged(leader.output, IN_SYNC).size, { timeout: 180_000, interval: 1000 })
    .toBe(PARTITIONS)
  await follower.kill()
  const truncations = logged(follower.output, String.raw`Truncating to offset (\d+)`)
  const restarts = logged(follower.output, String.raw`to the current leader's start offset (\d+)`)

  let cutCount = 0
  for (const [partition, { name, ...history }] of histories.entries()) {
    const argv = [join(dir, 'copies', name), '--to-match', leader.root, '--json']
    const run = await runCommand(Truncate, argv)
    expect(run.exitStatus, run.output).toBe(0)
    const { logEndOffset, findings } = parseJsonExact(run.stdout) as RepairResult
    const before = endOf(history.follower.batches)
    const [restart] = restarts.get(partition) ?? []
    if (restart !== undefined) {
      // Kafka's follower gives up a log that ends below the leader's start.
      expect.soft(JSON.stringify(findings), name).toContain(`begins only at offset ${restart}`)
      continue
    }
    // A truncation inside a batch removes all of it.
    const chosen = lowest(before, ...(truncations.get(partition) ?? []))
    const batch = history.follower.batches.find(({ endOffset }) => endOffset > chosen)
    const isStored = batch !== undefined && batch.baseOffset >= (history.follower.startOffset ?? 0n)
    expect.soft(BigInt(logEndOffset), name).toBe(isStored ? batch.baseOffset : chosen)
    if (chosen < before) cutCount++
  }
  expect(cutCount).toBeGreaterThan(PARTITIONS / 5)
}, 900_000)
