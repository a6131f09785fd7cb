import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AttackClient } from '../overload/client.ts'
import { END_TXN, FETCH, LIST_OFFSETS, PRODUCE } from '../overload/exchanges.ts'
import type { Scenario } from '../overload/scenario.ts'
import { begin, VERSION_2 } from '../overload/support/coordinators.ts'
import {
  COMPACTED_AT_ONCE,
  DELETE_RECORDS,
  fetchOf,
  range,
  requestOf,
} from '../overload/support/requests.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import {
  accepted,
  batchOf,
  endOf,
  oneOf,
  processOf,
  produce,
  read,
  searchOf,
  set,
  someSettings,
  transactionRounds,
} from './support.ts'

const NODES = [2, 3]
/** A fetch gets one segment, which may have two records. So a follower may not catch up before the kills end. */
const PATIENCE_MS = 40_000
const OFFSETS = '__consumer_offsets'
const TRANSACTIONS = '__transaction_state'

interface Topic {
  readonly name: string
  readonly topicId: string
  epoch: number
}

/** Members of the same build, beside the broker that is measured: only the outcome of such an scenario counts. */
class Pair {
  readonly controller: MiniController
  readonly failures: string[] = []
  /** In memory: the disk would allow few changes. */
  readonly folder = mkdtempSync('/dev/shm/kafkats-attack-')
  readonly #root: string
  readonly #members = new Map<number, { child: ChildProcess; port: number }>()

  constructor(controller: MiniController, logDir: string) {
    this.controller = controller
    this.#root = logDir
  }

  async start(node: number): Promise<void> {
    const words = readFileSync(join(processOf(this.#root), 'cmdline'), 'utf8').split('\0')
    const [script = ''] = words.slice(words.indexOf('serve') - 1)
    const often = [
      'log.cleaner.backoff.ms',
      'log.retention.check.interval.ms',
      'broker.heartbeat.interval.ms',
      'replica.high.watermark.checkpoint.interval.ms',
    ]
    const child = spawn(process.execPath, [
      ...[
        script,
        'serve',
        join(this.folder, `${node}`),
        '--listen',
        '127.0.0.1:0',
        '--node-id',
        `${node}`,
      ],
      ...['--bootstrap-controller', `127.0.0.1:${this.controller.address.port}`],
      ...often.flatMap((name) => ['--broker-config', `${name}=100`]),
    ])
    const member = { child, port: 1 }
    this.#members.set(node, member)
    let said = ''
    child.stderr.on('data', (chunk) => (said = `${said}${String(chunk)}`.slice(-400)))
    const ended = once(child, 'close').then(([status]) => {
      if (!child.killed) this.failures.push(`node ${node} ended with status ${status}: ${said}`)
      return [1]
    })
    member.port = Number(
      String(await Promise.race([once(child.stdout, 'data'), ended]))
        .split(':')
        .at(-1),
    )
  }

  async kill(node: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#members.get(node)?.child
    if (child?.kill(signal) !== true) return
    const late = setTimeout(() => {
      this.failures.push(`node ${node} has not stopped after 15 s`)
      child.kill('SIGKILL')
    }, 15_000)
    await once(child, 'exit')
    clearTimeout(late)
  }

  /** Asks the nodes in turns, until one answers that leads. */
  client(...nodes: number[]): AttackClient {
    const links = new Map<number, AttackClient | undefined>()
    const call: AttackClient['call'] = async (...request) => {
      for (const end = Date.now() + PATIENCE_MS; ; nodes.reverse(), await sleep(5)) {
        const [node = 0] = nodes
        if (links.get(node)?.isClosed !== false)
          links.set(
            node,
            await AttackClient.connect(this.#members.get(node)?.port ?? 1).catch(() => undefined),
          )
        const answer = await links.get(node)?.call(...request)
        if (!isElsewhere(answer ?? { errorCode: 6 }) || Date.now() > end) return answer
      }
    }
    return { call } as AttackClient
  }

  create(name: string, settings: Record<string, string> = {}): Topic {
    const topicId = this.controller.createTopic(name, NODES)
    for (const [key, value] of Object.entries(settings)) set(this.controller, name, key, value)
    return { name, topicId, epoch: 0 }
  }

  elect(topic: Topic, leader: number, replicas = NODES, isr = replicas): void {
    topic.epoch++
    const value = {
      ...{ topicId: topic.topicId, partitionId: 0, leader, isr, replicas },
      directories: replicas.map(() => ZERO_UUID),
      ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
      ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
    }
    this.controller.write({ type: 'PartitionChangeRecord', value })
  }

  /** One replica is deleted and copied again. It may lead when this resolves. */
  async replace(topic: Topic, leader = oneOf(NODES)): Promise<void> {
    const client = this.client(leader)
    const latest = (): Promise<{ offset?: bigint | undefined }> => {
      const request = searchOf(topic.name, -1n)
      Object.assign(request.topics[0]?.partitions[0] ?? {}, { currentLeaderEpoch: topic.epoch })
      return accepted(
        `the end of ${topic.name}`,
        async () => (await client.call(LIST_OFFSETS, 7, request))?.topics[0]?.partitions[0],
      )
    }
    this.elect(topic, leader, [leader])
    await sleep(randomInt(300))
    this.elect(topic, leader)
    const follower = this.client(5 - leader)
    const { offset: needed = 0n } = await latest()
    await eventually(async () => {
      const { offset: fetchOffset = 0n } = await latest()
      const request = fetchOf(topic.name, [0], { fetchOffset })
      Object.assign(request.topics[0]?.partitions[0] ?? {}, { currentLeaderEpoch: topic.epoch })
      const part = (await follower.call(FETCH, 12, request))?.responses[0]?.partitions[0]
      assert(
        part && part.highWatermark >= needed,
        `${topic.name} on ${5 - leader} is at ${part?.highWatermark} of ${needed}, error ${part?.errorCode}`,
      )
    })
  }
}

function isElsewhere(answer: unknown): boolean {
  if (typeof answer !== 'object' || answer === null || Buffer.isBuffer(answer)) return false
  return Object.entries(answer).some(([key, value]) =>
    key === 'errorCode' ? [3, 6, 13, 16, 56, 75, 78].includes(value as number) : isElsewhere(value),
  )
}

async function eventually(check: () => Promise<void>, ms = PATIENCE_MS): Promise<void> {
  for (const end = Date.now() + ms; ; await sleep(30)) {
    try {
      return await check()
    } catch (error) {
      if (Date.now() > end) throw error
    }
  }
}

function ofPair(name: string, run: (pair: Pair) => Promise<string>): Scenario {
  return {
    name: `${name}`,
    // Keeps it from `--kafka`.
    cluster: () => undefined,
    run: async (_, logDir) => {
      const pair = new Pair(await MiniController.start(() => undefined), logDir)
      const end = async (): Promise<void> => {
        await Promise.all(NODES.map((node) => pair.kill(node)))
        rmSync(pair.folder, { recursive: true, force: true })
      }
      // When its time is up.
      process.once('SIGTERM', () => void end().finally(() => process.exit()))
      pair.controller.write(VERSION_2)
      try {
        await Promise.all(NODES.map((node) => pair.start(node)))
        const outcome = await run(pair)
        assert(pair.failures.length === 0, `${outcome}; ${pair.failures.join('; ')}`)
        return outcome
      } finally {
        await end()
      }
    },
  }
}

function trim(client: AttackClient, name: string, offset: bigint): Promise<unknown> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, offset }] }]
  return client.call(DELETE_RECORDS, 2, { topics, timeoutMs: 1 })
}

/** Yields after each step that it has checked. */
type Work = (pair: Pair, topic: string) => AsyncGenerator<void, void, void>

/** Writes with acks=1, so that deposed leaders have something to cut. */
const noise: Work = async function* (pair, name) {
  for (const client = pair.client(...NODES); ; yield await sleep(20)) {
    const records = batchOf(
      { noise: 'x'.repeat(oneOf([1, 9000, 90_000])) },
      { compressionType: oneOf(['none', 'zstd']) },
    )
    await client.call(PRODUCE, 12, { ...requestOf(name, [0], records), acks: 1 })
  }
}

/** An idempotent producer that trims its log, also inside batches. */
const stream: Work = async function* (pair, name) {
  const client = pair.client(...NODES)
  const readers = NODES.map((node) => pair.client(node))
  let kept: { offset: bigint; key: string }[] = []
  for (let baseSequence = 0; ; baseSequence += 2, yield) {
    const key = `k${baseSequence}`
    const offset =
      1n +
      (await produce(
        client,
        name,
        batchOf(
          { same: '', [key]: 'x'.repeat(oneOf([1, 9000])) },
          { producerId: 1n, producerEpoch: 0, baseSequence },
        ),
      ))
    kept.push({ offset, key })
    const one = oneOf(kept)
    await eventually(async () => {
      const part = (
        await oneOf(readers).call(FETCH, 12, fetchOf(name, [0], { fetchOffset: one.offset }))
      )?.responses[0]?.partitions[0]
      const [batch] = batchesIn(part?.records as Buffer)
      assert(batch, `${name}: nothing at ${one.offset}, error ${part?.errorCode}`)
      if (
        ![...batch.records()].some(
          (each) => each.offset === one.offset && String(each.key) === one.key,
        )
      )
        pair.failures.push(`${name}: offset ${one.offset} is lost`)
    })
    if (randomInt(8) > 0) continue
    kept = kept.filter((each) => each.offset >= one.offset)
    await trim(client, name, one.offset)
  }
}

/** A producer whose records on both nodes, and whose offsets, must agree with its commits. */
const transactions: Work = async function* (pair, name) {
  const client = pair.client(...NODES)
  const readers = NODES.map((node) => pair.client(node))
  for await (const expected of transactionRounds(client, name, () => randomInt(2) === 0)) {
    yield
    if (randomInt(2) > 0) continue
    const reader = oneOf(readers)
    await eventually(async () => {
      const { table } = await read(reader, name)
      assert.deepEqual(
        { ...table, noise: '' },
        { ...expected, noise: '' },
        `${name}: other records than were committed`,
      )
    })
  }
}

function churn(what: string, work: Work, kills: boolean): Scenario {
  return ofPair(
    `${what} through elections, moves${kills ? ', kills' : ''} and cuts at random, for 40 s`,
    async (pair) => {
      pair.create('wide')
      const own = [OFFSETS, TRANSACTIONS].map((name) =>
        pair.create(name, { ...COMPACTED_AT_ONCE, 'segment.ms': '300' }),
      )
      const topics = range(10).map((i) => pair.create(`t${i}`, someSettings()))
      const works = topics.map(({ name }) => work(pair, name))
      // Before any election: the scripted controller gives each node the same producer ids.
      await Promise.all(works.map((each) => each.next()))
      const end = Date.now() + 40_000
      const repeat = async (step: () => Promise<unknown>): Promise<number> => {
        let count = 0
        try {
          for (; Date.now() < end; count++) await step()
        } catch (error) {
          pair.failures.push(String(error).slice(0, 100))
        }
        return count
      }
      const sum = async (all: Promise<number>[]): Promise<number> =>
        (await Promise.all(all)).reduce((a, b) => a + b, 0)
      const [steps, changes] = await Promise.all([
        sum(works.map((each) => repeat(() => each.next()))),
        sum(
          [...own, ...topics].map((topic) =>
            repeat(async () => {
              await sleep(randomInt(oneOf([30, 300, 3000])) * (own.includes(topic) ? 4 : 1))
              if (randomInt(8) === 0) await pair.replace(topic)
              else pair.elect(topic, oneOf(NODES))
            }),
          ),
        ),
        sum(topics.map(({ name }) => noise(pair, name)).map((each) => repeat(() => each.next()))),
        kills &&
          repeat(async () => {
            await sleep(randomInt(5000))
            const node = oneOf(NODES)
            await pair.kill(node, oneOf(['SIGKILL', 'SIGTERM']))
            await pair.start(node)
          }),
      ])
      assert(steps > 0, 'no step was checked')
      return `${steps} checked steps, ${changes} changes`
    },
  )
}

/** Node 2 leads `t`, takes ten records that nobody copies, and dies. It returns when node 3 has led and done `meanwhile`. */
async function deposed(
  pair: Pair,
  topic: Topic,
  meanwhile: (client: AttackClient) => Promise<unknown>,
): Promise<void> {
  const [old, next] = [pair.client(2), pair.client(3)]
  await pair.kill(3)
  for (const i of range(10))
    await old.call(PRODUCE, 12, { ...requestOf('t', [0], batchOf({ [i]: 'stale' })), acks: 1 })
  await pair.kill(2)
  pair.elect(topic, 3, NODES, [3])
  await pair.start(3)
  await meanwhile(next)
  await pair.start(2)
  const end = await produce(next, 't', batchOf({ last: 'x' }))
  await eventually(async () => {
    const part = (await old.call(FETCH, 12, fetchOf('t', [0], { fetchOffset: end })))?.responses[0]
      ?.partitions[0]
    assert(part?.highWatermark === end + 1n, 'the replica has copied nothing after 20 s')
  }, 20_000)
}

function trimmedLeader(where: string, start: bigint): Scenario {
  return ofPair(`a deposed leader whose successor starts ${where} a batch`, async (pair) => {
    const topic = pair.create('t')
    await produce(pair.client(2), 't', batchOf({ first: 'x' }))
    await deposed(pair, topic, async (client) => {
      for (let i = 0; i < 10; i++) await produce(client, 't', batchOf({ a: 'x', b: 'x' }))
      await trim(client, 't', start)
    })
    return 'it has caught up'
  })
}

function trimmedMarker(what: string, start: bigint): Scenario {
  return ofPair(
    `a deposed leader whose successor has ${what} the marker of its transaction`,
    async (pair) => {
      const topic = pair.create('t')
      pair.controller.createTopic(TRANSACTIONS, [3])
      const producer = await accepted('InitProducerId', () => begin(pair.client(3), 60_000))
      const old = pair.client(2)
      await produce(
        old,
        't',
        batchOf({ k: 'x' }, { ...producer, baseSequence: 0, isTransactional: true }),
        'id',
      )
      await deposed(pair, topic, async (client) => {
        await accepted('EndTxn', () => client.call(END_TXN, 5, { ...producer, committed: true }))
        await eventually(async () => assert.equal(await endOf(client), 2n))
        for (const i of range(20)) await produce(client, 't', batchOf({ [i]: 'x' }))
        await trim(client, 't', start)
      })
      pair.elect(topic, 2)
      const fetchOffset = await produce(old, 't', batchOf({ led: 'x' }))
      await eventually(async () => {
        const part = (await old.call(FETCH, 12, fetchOf('t', [0], { fetchOffset })))?.responses[0]
          ?.partitions[0]
        assert(
          part?.lastStableOffset === fetchOffset + 1n,
          `it leads, and the stable offset stays at ${part?.lastStableOffset} of ${part?.highWatermark}`,
        )
      }, 10_000)
      return 'all records are stable'
    },
  )
}

const extremeSettings = (): Record<string, string> => ({
  ...someSettings(),
  'segment.index.bytes': oneOf(['4', '12', '48', '10000']),
  'retention.ms': oneOf(['1', '300', '-1', '-1']),
  'retention.bytes': oneOf(['0', '50000', '-1', '-1']),
  'delete.retention.ms': '0',
  'file.delete.delay.ms': oneOf(['0', '1000']),
})

/** Anything may be lost here, but no member may end. */
async function unclean(pair: Pair): Promise<string> {
  const end = Date.now() + 40_000
  let [changes, requests] = [0, 0]
  const change = async (name: string): Promise<void> => {
    for (let topic = pair.create(name); Date.now() < end; changes++) {
      await sleep(randomInt(oneOf([20, 600])))
      const [leader, dice] = [oneOf(NODES), randomInt(12)]
      if (dice === 0) {
        pair.controller.write({ type: 'RemoveTopicRecord', value: { topicId: topic.topicId } })
        topic = pair.create(name, extremeSettings())
      } else if (dice < 3) set(pair.controller, name, ...oneOf(Object.entries(extremeSettings())))
      else pair.elect(topic, leader, dice === 3 ? [leader] : NODES, [leader])
    }
  }
  const use = async (name: string): Promise<void> => {
    const client = pair.client(...NODES)
    const write = (): Promise<unknown> => {
      const bytes = oneOf([1, 1, 1, 9000, 9000, 300_000, 5e6])
      const records = batchOf(
        { a: null, [randomInt(9)]: 'x'.repeat(bytes) },
        {
          ...{ producerId: BigInt(requests), producerEpoch: 0, baseSequence: 0 },
          compressionType: bytes > 1e6 ? 'zstd' : 'none',
        },
      )
      return client.call(PRODUCE, 12, { ...requestOf(name, [0], records), acks: 1 })
    }
    for (; Date.now() < end && pair.failures.length === 0; requests++) {
      const fetchOffset = BigInt(randomInt(Math.max(1, Number((await endOf(client, name)) ?? 0))))
      await oneOf([
        ...range(6).map(() => write),
        () => trim(client, name, fetchOffset),
        () => client.call(FETCH, 12, fetchOf(name, [0], { fetchOffset, maxWaitMs: 20 })),
        () => client.call(LIST_OFFSETS, 7, searchOf(name, oneOf([-3n, 1n]))),
      ])()
    }
  }
  const restart = async (): Promise<void> => {
    while (Date.now() < end) {
      const node = await sleep(randomInt(8000), oneOf(NODES))
      await pair.kill(node, oneOf(['SIGKILL', 'SIGTERM']))
      await pair.start(node)
    }
  }
  await Promise.all([
    restart(),
    ...range(10).flatMap((i) => [change, use, use].map((each) => each(`t${i}`))),
  ])
  return `${requests} requests, ${changes} changes`
}

export const ELECTIONS: readonly Scenario[] = [
  ofPair('unclean elections, deletions, extreme settings and kills at random, for 40 s', unclean),
  trimmedLeader('before', 5n),
  trimmedLeader('inside', 6n),
  trimmedMarker('kept', 1n),
  trimmedMarker('deleted', 5n),
  churn('idempotent producers', stream, false),
  churn('transactions', transactions, false),
  churn('idempotent producers', stream, true),
  churn('transactions', transactions, true),
]
