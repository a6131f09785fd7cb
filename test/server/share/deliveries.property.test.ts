/**
 * Members acquire and acknowledge records, lose their locks and vanish, on a broker that is killed now and then. A model says who
 * may get which record with which delivery count. At the end, every record must be finished. SEED=n repeats a run.
 */
import { setImmediate } from 'node:timers/promises'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { runs, SEED } from '../../support/part.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import {
  ACKNOWLEDGE_TYPES,
  FINAL_EPOCH,
  ShareClient,
  type AskedPartition,
  type ShareAnswer,
  type ShareFields,
} from '../../support/server/share-client.ts'
import { ShareConversation } from '../../support/server/share-conversation.ts'

const GROUP = 'g'
const MEMBERS = ['a', 'b', 'c']
const PARTITIONS = [0, 1]
const LOCK_MS = 30_000
const PRUNE_MS = 300_000

type Decision = 'accept' | 'release' | 'reject' | 'renew' | 'keep'

const member = fc.constantFrom(...MEMBERS)
const partition = fc.constantFrom(...PARTITIONS)
/** The decisions repeat over the records that a member holds. */
const decisions = fc.array(
  fc.constantFrom<Decision>('accept', 'release', 'release', 'reject', 'renew', 'keep'),
  { minLength: 1, maxLength: 5 },
)

function kind<K extends string, T extends object>(
  weight: number,
  name: K,
  fields: { [F in keyof T]: fc.Arbitrary<T[F]> },
): { weight: number; arbitrary: fc.Arbitrary<T & { kind: K }> } {
  return { weight, arbitrary: fc.record<T>(fields).map((step) => ({ ...step, kind: name })) }
}

const step = fc.oneof(
  kind(6, 'append', {
    partition,
    count: fc.constantFrom(1, 2, 3, 7, 40),
    end: fc.constantFrom('', '', '', '', 'commit', 'abort'),
  }),
  kind(12, 'fetch', {
    member,
    decisions,
    maxRecords: fc.constantFrom(1, 2, 5, 500),
    batchSize: fc.constantFrom(1, 4, 500),
    shareAcquireMode: fc.constantFrom(0, 1),
  }),
  kind(6, 'acknowledge', { member, decisions }),
  kind(2, 'acknowledge late', { member, partition, offset: fc.nat() }),
  kind(1, 'close', { member, decisions }),
  kind(1, 'disconnect', { member }),
  kind(5, 'wait', { ms: fc.constantFrom(1, 20_000, 20_000, LOCK_MS - 1, LOCK_MS, PRUNE_MS) }),
  kind(2, 'kill', {}),
)
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

interface ModelRecord {
  isFinished: boolean
  lock?: { readonly member: string; readonly until: number } | undefined
  /** The deliveries that have ended. One that a kill interrupts does not count, because locks are not stored. */
  deliveries: number
}

class Run {
  readonly #clock = new ManualClock(Date.now())
  readonly #dir = temporaryDir()
  readonly #limit: number
  readonly #logs: ModelRecord[][] = PARTITIONS.map(() => [])
  readonly #members = new Map<string, ShareClient>()
  readonly #failures: unknown[] = []
  #broker!: Broker
  #admin!: ShareConversation
  #topicId = ''

  constructor(limit: number) {
    this.#limit = limit
  }

  async begin(): Promise<void> {
    await this.#start()
    const configs = [
      'share.auto.offset.reset=earliest',
      'share.isolation.level=read_committed',
      'share.partition.max.record.locks=100',
      `share.delivery.count.limit=${this.#limit}`,
    ]
    expect(await this.#admin.run(`config ${configs.join(' ')}`)).toBe('')
    expect(await this.#admin.run('a join t')).toBe('')
  }

  async take(step: Step): Promise<void> {
    switch (step.kind) {
      case 'append':
        return this.#append(step.partition, step.count, step.end)
      case 'fetch': {
        const { maxRecords, batchSize, shareAcquireMode } = step
        const decided = step.decisions.map((each) => (each === 'renew' ? 'keep' : each))
        await this.#fetch(step.member, decided, { maxRecords, batchSize, shareAcquireMode })
        return
      }
      case 'acknowledge':
        return this.#acknowledge(step.member, step.decisions, {})
      case 'acknowledge late':
        return this.#acknowledgeLate(step.member, step.partition, step.offset)
      case 'close':
        await this.#acknowledge(step.member, step.decisions, { shareSessionEpoch: FINAL_EPOCH })
        return this.#release((lock) => lock.member === step.member)
      case 'disconnect':
        return this.#disconnect(step.member)
      case 'wait':
        return this.#wait(step.ms)
      case 'kill':
        await this.kill()
        for (const record of this.#logs.flat()) record.lock = undefined
        return this.#start()
    }
  }

  /** One member releases all that it gets, until each record has reached its limit. */
  async drain(): Promise<void> {
    await this.#wait(LOCK_MS)
    // A fetch that meets only aborted records is empty, so one empty fetch is not the end.
    const emptyFetches = 2 + this.#logs.flat().filter(({ isFinished }) => isFinished).length / 100
    for (let empty = 0; empty < emptyFetches;) {
      empty = (await this.#fetch('a', ['release'], {})) ? 0 : empty + 1
    }
    for (const [partition, log] of this.#logs.entries()) {
      const left = log.flatMap(({ isFinished }, offset) => (isFinished ? [] : [offset]))
      expect(left, `undelivered in partition ${partition}`).toEqual([])
      if (log.length > 0) expect(await this.#admin.run(`lag t${partition}`)).toMatch(/lag 0$/)
    }
    expect(this.#failures).toEqual([])
  }

  async kill(): Promise<void> {
    await this.#broker.halt('crash')
    this.#admin[Symbol.dispose]()
    for (const { connection } of this.#members.values()) connection.close()
    this.#members.clear()
  }

  async #start(): Promise<void> {
    const name = `${GROUP}.t`
    this.#broker = await startBroker({
      dir: this.#dir,
      clock: this.#clock,
      topics: { [name]: { partitions: PARTITIONS.length } },
      brokerConfig: {
        'offsets.topic.num.partitions': '1',
        'transaction.state.log.num.partitions': '1',
        'share.coordinator.state.topic.num.partitions': '1',
        'share.coordinator.snapshot.update.records.per.snapshot': '4',
      },
      onFailure: (error) => this.#failures.push(error),
      onTaskFailure: (_, error) => this.#failures.push(error),
    })
    const { address, services } = this.#broker
    this.#topicId = services.metadata.image.topics.get(name)?.topicId ?? ''
    const target = { port: address.port, wait: () => {}, settle: setImmediate, maxWaitMs: 0 }
    this.#admin = await ShareConversation.open(target, GROUP)
  }

  async #append(partition: number, count: number, end: string): Promise<void> {
    await this.#admin.run(`produce t${partition} ${count}${end && ' txn=x'}`)
    const log = this.#logs[partition] ?? []
    for (let i = 0; i < count; i++) log.push({ isFinished: end === 'abort', deliveries: 0 })
    if (end === '') return
    await this.#admin.run(`${end} x`)
    // A marker is acquired like a record, and a client acknowledges it as a gap.
    log.push({ isFinished: false, deliveries: 0 })
  }

  /** Returns whether the member has acquired anything. */
  async #fetch(name: string, decided: readonly Decision[], fields: ShareFields): Promise<boolean> {
    const member = await this.#member(name)
    const answer = await member.fetch(this.#decide(name, decided), fields)
    expectNoError(answer)
    let count = 0
    for (const { partition, acquired, batches } of answer.partitions) {
      for (const { first, last, deliveryCount } of acquired) {
        for (let offset = first; offset <= last; offset++, count++) {
          const record = this.#logs[partition]?.[offset]
          const isSent = batches.some((batch) => batch.first <= offset && offset <= batch.last)
          expect({ ...record, isSent }, `${name} gets ${offset} of ${partition}`).toEqual({
            isFinished: false,
            deliveries: deliveryCount - 1,
            isSent: true,
          })
          if (record) record.lock = { member: name, until: this.#clock.now() + LOCK_MS }
        }
      }
    }
    if (fields.shareAcquireMode === 1) expect(count).toBeLessThanOrEqual(fields.maxRecords ?? 0)
    return count > 0
  }

  async #acknowledge(
    name: string,
    decided: readonly Decision[],
    fields: ShareFields,
  ): Promise<void> {
    const member = await this.#member(name)
    if (member.sessionEpoch === 0) return
    const isRenewAck = decided.includes('renew')
    expectNoError(await member.acknowledge(this.#decide(name, decided), { ...fields, isRenewAck }))
  }

  /** Accepts a record that the member does not hold, which must change nothing. */
  async #acknowledgeLate(name: string, partition: number, choice: number): Promise<void> {
    const member = await this.#member(name)
    const log = this.#logs[partition] ?? []
    const offset = choice % (log.length + 1)
    if (member.sessionEpoch === 0 || log[offset]?.lock?.member === name) return
    const acknowledgements = [{ first: offset, last: offset, types: [ACKNOWLEDGE_TYPES.accept] }]
    const answer = await member.acknowledge([
      { topicId: this.#topicId, partition, acknowledgements },
    ])
    // Offsets below the start offset are ignored.
    if (log[offset]?.isFinished) return
    expect(answer.partitions[0]?.acknowledgeError).toMatch(/^INVALID_(RECORD_STATE|REQUEST)$/)
  }

  /** Applies the decisions to the model, and returns them as the partitions of a request. */
  #decide(name: string, decided: readonly Decision[]): AskedPartition[] {
    let next = 0
    return this.#logs.map((log, partition) => {
      const batches: { first: number; last: number; types: number[] }[] = []
      for (const [offset, record] of log.entries()) {
        if (record.lock?.member !== name) continue
        const decision = decided[next++ % decided.length] ?? 'keep'
        if (decision === 'keep') continue
        if (decision === 'renew') record.lock = { member: name, until: this.#clock.now() + LOCK_MS }
        else this.#endDelivery(record, decision !== 'release')
        const type = ACKNOWLEDGE_TYPES[decision]
        const batch = batches.at(-1)
        if (batch?.last !== offset - 1) batches.push({ first: offset, last: offset, types: [type] })
        else batch.last = batch.first + batch.types.push(type) - 1
      }
      const acknowledgements = batches.map((batch) =>
        new Set(batch.types).size === 1 ? { ...batch, types: batch.types.slice(0, 1) } : batch,
      )
      return { topicId: this.#topicId, partition, acknowledgements }
    })
  }

  #endDelivery(record: ModelRecord, finishes: boolean): void {
    record.lock = undefined
    record.isFinished = ++record.deliveries === this.#limit || finishes
  }

  #release(isEnded: (lock: NonNullable<ModelRecord['lock']>) => boolean): void {
    for (const record of this.#logs.flat()) {
      if (record.lock && isEnded(record.lock)) this.#endDelivery(record, false)
    }
  }

  async #wait(ms: number): Promise<void> {
    this.#clock.advance(ms)
    await setImmediate()
    this.#release(({ until }) => until <= this.#clock.now())
  }

  async #disconnect(name: string): Promise<void> {
    this.#members.get(name)?.connection.close()
    this.#members.delete(name)
    // The broker forgets the session when it sees the end of the connection.
    const member = await this.#member(name)
    const wrongEpoch = { shareSessionEpoch: 1_000_000 }
    while ((await member.acknowledge([], wrongEpoch)).error !== 'SHARE_SESSION_NOT_FOUND');
    this.#release((lock) => lock.member === name)
  }

  async #member(name: string): Promise<ShareClient> {
    const member =
      this.#members.get(name) ??
      new ShareClient(await RawClient.connect(this.#broker.address.port), GROUP, name)
    this.#members.set(name, member)
    return member
  }
}

function expectNoError({ error, partitions }: ShareAnswer): void {
  const errors = [error, ...partitions.flatMap((each) => [each.error, each.acknowledgeError])]
  expect(errors.filter((each) => each !== 'NONE')).toEqual([])
}

it('a record is with one member at a time, until it is finished or reaches its limit', async () => {
  const steps = fc.array(step, { maxLength: 120, size: 'max' })
  await fc.assert(
    fc.asyncProperty(fc.constantFrom(2, 3, 5), steps, async (limit, taken) => {
      const run = new Run(limit)
      try {
        await run.begin()
        for (const each of taken) await run.take(each)
        await run.drain()
      } finally {
        await run.kill()
      }
    }),
    { seed: SEED, numRuns: runs(12) },
  )
}, 600_000)
