import { rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import Compact from '../../../src/commands/compact.ts'
import Retain from '../../../src/commands/retain.ts'
import { succeeds } from '../succeeds.ts'
import { History, type TopicOptions } from './history.ts'

export interface Script {
  readonly topic?: TopicOptions
  readonly run: (history: History) => Promise<void>
  /** What happens to the disks once the cluster is stopped. */
  readonly afterwards?: (history: History) => unknown
  /** For each partition the ranked replicas, as `broker state[@offset/epoch] -lostRecords`. */
  readonly states: readonly string[]
  /** The exit status of `diff`. */
  readonly status: number
}

export async function played({
  topic,
  run,
  afterwards,
}: Pick<Script, 'topic' | 'run' | 'afterwards'>): Promise<History> {
  const history = await History.start(topic)
  await run(history)
  await history.end()
  await afterwards?.(history)
  return history
}

const COMPACTED = { config: { 'cleanup.policy': 'compact' } }
const UNCLEAN = { config: { 'unclean.leader.election.enable': 'true' } }
const AT_ONCE = ['--now', '2027-01-01T00:00:00Z', '--no-backup']
/** The second byte of a batch's leader epoch. */
const EPOCH_POSITION = 13

/** Segments at the offsets 0, 2, 5 and 9, on all brokers. */
async function steady(h: History): Promise<void> {
  for (const count of [2, 3, 4, 1]) await h.send(count)
}

/** The same segments, of which broker 1 has one, broker 2 two, and broker 3 all. */
async function staggered(h: History): Promise<void> {
  await h.send(2)
  await h.cluster.stop(1)
  await h.send(3)
  await h.cluster.kill(2)
  await h.send(4)
  await h.send(1)
}

/** After three common records, broker 1 takes `own` that no other broker gets, and broker 2 takes two. */
function staleLeader(own: number): Script['run'] {
  return async (h) => {
    await h.send(3)
    await h.cluster.isolate(1)
    await h.send(own, { stale: 1 })
    await h.send(2)
  }
}

export const SCRIPTS = {
  'a rolling restart': {
    async run(h) {
      for (const id of [1, 2, 3]) {
        await h.cluster.stop(id)
        await h.send(2)
        await h.cluster.start(id)
      }
      await h.send(1)
    },
    states: ['1 complete -0, 2 complete -0, 3 complete -0'],
    status: 0,
  },
  'brokers that fail one after the other': {
    run: staggered,
    states: ['3 complete -0, 2 behind -5, 1 behind -8'],
    status: 4,
  },
  'a longer stale leader': {
    run: staleLeader(7),
    states: ['2 complete -7, 3 complete -7, 1 diverged@3/0 -2'],
    status: 4,
  },
  'a stale leader with the same log end': {
    run: staleLeader(2),
    states: ['2 complete -2, 3 complete -2, 1 diverged@3/0 -2'],
    status: 4,
  },
  'a stale leader whose successor wrote nothing': {
    async run(h) {
      await h.send(3)
      await h.cluster.isolate(1)
      await h.send(2, { stale: 1 })
    },
    states: ['1 complete -0, 2 behind -2, 3 behind -2'],
    status: 4,
  },
  'two stale leaders': {
    async run(h) {
      await staleLeader(7)(h)
      await h.cluster.isolate(2)
      await h.send(4, { stale: 2 })
      await h.send(1)
    },
    states: ['3 complete -11, 2 diverged@5/1 -8, 1 diverged@3/0 -7'],
    status: 4,
  },
  'an unclean election against two longer replicas': {
    topic: UNCLEAN,
    async run(h) {
      await h.send(2)
      await h.cluster.stop(3)
      await h.send(5)
      await h.cluster.stop(2)
      await h.cluster.stop(1)
      await h.cluster.start(3)
      await h.send(1)
    },
    states: ['3 complete -5, 1 diverged@2/0 -1, 2 diverged@2/0 -1'],
    status: 4,
  },
  'a best replica on another broker for each partition': {
    topic: { partitions: 3, replicationFactor: 2 },
    async run(h) {
      for (const partition of [0, 1, 2]) await h.send(2, { partition })
      await h.cluster.isolate(2)
      await h.send(3, { partition: 1, stale: 2 })
      await h.send(1, { partition: 0 })
      await h.cluster.isolate(1)
      await h.send(4, { partition: 2 })
    },
    states: [
      '1 complete -0, 2 behind -1',
      '2 complete -0, 3 behind -3',
      '3 complete -0, 1 behind -4',
    ],
    status: 4,
  },
  'transactions that a follower missed': {
    async run(h) {
      await h.commit(2)
      await h.cluster.stop(3)
      await h.commit(3)
      await h.commit(1)
    },
    states: ['1 complete -0, 2 complete -0, 3 behind -4'],
    status: 4,
  },
  'a topic that was created again while a broker was down': {
    async run(h) {
      await staggered(h)
      for (const id of [1, 2]) await h.cluster.start(id)
      await h.cluster.settled()
      await h.cluster.stop(1)
      const admin = await h.admin()
      await admin.deleteTopics({ topics: ['orders'] })
      h.ledger = []
      const replicaAssignment = [{ partition: 0, replicas: [2, 3] }]
      await admin.createTopics({ topics: [{ topic: 'orders', replicaAssignment }] })
      await h.send(2)
    },
    states: ['2 complete -0, 3 complete -0, 1 other-topic -2'],
    status: 4,
  },
  'records that were deleted inside a batch while a broker was down': {
    async run(h) {
      await steady(h)
      await h.cluster.stop(2)
      await h.cluster.stop(3)
      await h.send(2)
      await h.deleteBefore(3)
    },
    states: ['1 complete -0, 2 behind -2, 3 behind -2'],
    status: 4,
  },
  'retention on one broker': {
    run: steady,
    afterwards: (h) => succeeds(Retain, h.replica(1), '--config', 'retention.bytes=1', ...AT_ONCE),
    states: ['2 complete -0, 3 complete -0, 1 complete -0'],
    status: 0,
  },
  'compaction of compressed batches on one broker': {
    topic: { config: { ...COMPACTED.config, 'compression.type': 'lz4' } },
    async run(h) {
      for (const keys of ['abc', 'a', 'cda', 'e'])
        await h.send(keys.length, { keys: keys.split('') })
    },
    afterwards: (h) => compact(h, 1),
    states: ['2 complete -0, 3 complete -0, 1 complete -0'],
    status: 0,
  },
  'a divergence at offsets that compaction has removed': {
    topic: COMPACTED,
    async run(h) {
      await h.send(3)
      await h.cluster.isolate(1)
      await h.send(2, { stale: 1 })
      for (const keys of ['ab', 'ab', 'c']) await h.send(keys.length, { keys: keys.split('') })
    },
    async afterwards(h) {
      for (const broker of [2, 3]) await compact(h, broker)
      // Later records have replaced the first two of the new leader in every replica.
      h.ledger.splice(5, 2)
    },
    states: ['2 complete -2, 3 complete -2, 1 diverged@3/0 -3'],
    status: 4,
  },
  'a damaged best replica': {
    run: staggered,
    afterwards: (h) => h.flip(3, 2),
    states: ['3 damaged -3, 2 behind -5, 1 behind -8'],
    status: 3,
  },
  'damage to records that only the best replica had': {
    run: staggered,
    afterwards: (h) => h.flip(3, 5),
    states: ['3 damaged -0, 2 behind -1, 1 behind -4'],
    status: 3,
  },
  'damage in a different place of each replica': {
    run: steady,
    afterwards(h) {
      h.flip(1, 0)
      h.removeSegment(2, 5)
      truncateSync(h.segment(3, 9), 30)
    },
    states: ['1 damaged -2, 2 damaged -4, 3 damaged -1'],
    status: 3,
  },
  'a torn end of the best replica': {
    run: staggered,
    afterwards: (h) => truncateSync(h.segment(3, 9), 30),
    states: ['3 damaged -0, 2 behind -4, 1 behind -7'],
    status: 3,
  },
  'a flipped bit that raises the last epoch of a short replica': {
    async run(h) {
      await steady(h)
      await h.cluster.stop(3)
      await h.send(2)
    },
    afterwards: (h) => h.flip(3, 9, EPOCH_POSITION),
    states: ['1 complete -0, 2 complete -0, 3 damaged -2'],
    status: 3,
  },
  'a lost partition directory and a lost broker': {
    run: steady,
    afterwards(h) {
      for (const path of [h.replica(1), join(h.cluster.dir, 'broker2')])
        rmSync(path, { recursive: true })
    },
    states: ['3 complete -0, 1 missing -10'],
    status: 4,
  },
} satisfies Record<string, Script>

function compact(h: History, broker: number): Promise<string> {
  return succeeds(Compact, h.replica(broker), '--config', 'cleanup.policy=compact', ...AT_ONCE)
}
