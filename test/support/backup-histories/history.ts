import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Admin } from 'kafkajs'
import { expect } from 'vitest'
import { withCluster } from '../../../src/kafka/client/cluster.ts'
import { commitGroupOffsets } from '../../../src/kafka/client/group-coordinator.ts'
import Export from '../../../src/commands/export.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Restore from '../../../src/commands/restore.ts'
import { seededRandom } from '../fault-file-system.ts'
import { temporaryDir } from '../dirs/temporary.ts'
import { adminOf } from '../follower.ts'
import { newTarget, offsetsIn, recordsIn } from '../restore.ts'
import { type CommandRun, runCommand } from '../run-command.ts'
import {
  byPartition,
  type Contents,
  type Entry,
  KeptRecords,
  Ledger,
  renumbered,
} from './ledger.ts'

type Target = Awaited<ReturnType<typeof newTarget>>

/** A retriable error and a final one for each request. */
const ERRORS = {
  Metadata: ['LEADER_NOT_AVAILABLE', 'TOPIC_AUTHORIZATION_FAILED'],
  ListOffsets: ['NOT_LEADER_OR_FOLLOWER', 'TOPIC_AUTHORIZATION_FAILED'],
  Fetch: ['NOT_LEADER_OR_FOLLOWER', 'TOPIC_AUTHORIZATION_FAILED'],
  DescribeConfigs: ['REQUEST_TIMED_OUT', 'TOPIC_AUTHORIZATION_FAILED'],
  ListGroups: ['COORDINATOR_LOAD_IN_PROGRESS', 'UNKNOWN_SERVER_ERROR'],
  OffsetFetch: ['NOT_COORDINATOR', 'GROUP_AUTHORIZATION_FAILED'],
  CreateTopics: ['NOT_CONTROLLER', 'TOPIC_AUTHORIZATION_FAILED'],
  Produce: ['NOT_ENOUGH_REPLICAS', 'TOPIC_AUTHORIZATION_FAILED'],
  IncrementalAlterConfigs: ['REQUEST_TIMED_OUT', 'UNKNOWN_SERVER_ERROR'],
  OffsetCommit: ['NOT_COORDINATOR', 'GROUP_AUTHORIZATION_FAILED'],
} as const
type Api = keyof typeof ERRORS

const APIS = Object.keys(ERRORS) as Api[]
const EXPORT_APIS = APIS.slice(0, 3)
const MIRROR_APIS = APIS.slice(0, 6)
const CONFIG = { 'retention.ms': '-1', 'max.message.bytes': '500000' }
const ROUNDS = 3
const GAP = /deleted offsets (\d+) to (\d+) of t-(\d+) before they were copied/g
const LOSS = /before they were copied|before the mirror had reached its end/

interface Outcome extends CommandRun {
  /** A request has failed for good, or a signal has come. */
  readonly isDisturbed: boolean
  readonly isInterrupted: boolean
}

/** Random changes to the topic `t`, between which it is mirrored, exported and restored. Each result is compared with a ledger. */
export class History {
  /** What has happened, for the message of a failure. */
  readonly steps: string[] = []
  /** How many commands have ended with status 0 without a signal, and how many of their results were compared in full. */
  readonly counts = { succeeded: 0, compared: 0 }
  readonly #random: () => number
  readonly #live: Target
  readonly #admin: Admin
  readonly #keeps: boolean
  readonly #backup = join(temporaryDir(), 'backup')
  readonly #mirrored = new KeptRecords()
  /** The topics that a mirror was run for. */
  readonly #ledgers = new Set<Ledger>()
  /** The last record of each gap for which a run has failed. */
  readonly #reported = new Set<Entry | undefined>()
  /** What the last mirror has left, if it was compared. */
  #backedUp: Ledger | undefined
  #hasGap = false
  #export = newExport()
  #ledger = new Ledger(2)
  #timestamp = 0

  private constructor(seed: number, live: Target, admin: Admin) {
    this.#random = seededRandom(seed)
    this.#keeps = this.#below(3) > 0
    this.#live = live
    this.#admin = admin
  }

  static async start(seed: number): Promise<History> {
    const live = await newTarget({ topics: { t: { partitions: 2, config: CONFIG } } })
    return new History(seed, live, await adminOf(live.bootstrap))
  }

  async play(): Promise<void> {
    await this.#produce()
    for (let round = 1; round <= ROUNDS; round++) {
      for (let left = 2 + this.#below(5); left > 0; left--) await this.#change()
      await this.#attempts((mayFail) => this.#mirror(mayFail), round === ROUNDS)
      await this.#change()
      await this.#attempts((mayFail) => this.#exportTopic(mayFail), round === ROUNDS)
      if (round === ROUNDS) await this.#restore(await newTarget())
      else if (this.#below(4) === 0) await this.#restore(this.#live)
    }
  }

  #below(limit: number): number {
    return Math.floor(this.#random() * limit)
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)] ?? expect.unreachable()
  }

  /** A command whose result could not be compared is repeated without a fault, or else left to the next round. */
  async #attempts(
    attempt: (mayFail: boolean) => Promise<boolean>,
    mustEnd: boolean,
  ): Promise<void> {
    if (!(await attempt(true))) {
      if (!mustEnd && this.#below(2) === 0) return
      expect(await attempt(false)).toBe(true)
    }
    this.counts.compared++
  }

  async #produce(): Promise<void> {
    const records = Array.from({ length: 1 + this.#below(8) }, () => {
      const [partition, timestamp] = [this.#below(this.#ledger.partitionCount), ++this.#timestamp]
      this.#ledger.produce(partition, timestamp)
      return { partition, timestamp, value: `v${timestamp}` }
    })
    this.steps.push(`produce to ${records.map(({ partition }) => partition).join()}`)
    await this.#live.broker.seed('t', records)
  }

  async #change(): Promise<void> {
    const [ledger, admin, topic, kind] = [this.#ledger, this.#admin, 't', this.#below(14)]
    if (kind < 6) return this.#produce()
    const partition = this.#below(ledger.partitionCount)
    const offset = this.#below(ledger.endOf(partition) + 1)
    if (kind < 9) {
      const groupId = this.#pick(['g', 'h'])
      this.steps.push(`commit ${offset} of t-${partition} for ${groupId}`)
      ledger.commit({ groupId, partition, offset })
      await withCluster(this.#live, (cluster) =>
        commitGroupOffsets(cluster, groupId, [{ topic, partition, offset: BigInt(offset) }]),
      )
    } else if (kind < 12) {
      this.steps.push(`delete below ${offset} of t-${partition}`)
      ledger.deleteBelow(partition, offset)
      // A new client has no outdated metadata.
      const fresh = await adminOf(this.#live.bootstrap)
      await fresh.fetchTopicOffsets(topic)
      await fresh.deleteTopicRecords({ topic, partitions: [{ partition, offset: `${offset}` }] })
    } else if (kind < 13) {
      this.steps.push('add a partition')
      await admin.createPartitions({ topicPartitions: [{ topic, count: ++ledger.partitionCount }] })
    } else {
      const numPartitions = 1 + this.#below(3)
      this.steps.push(`recreate with ${numPartitions} partitions`)
      this.#ledger = new Ledger(numPartitions)
      const configEntries = Object.entries(CONFIG).map(([name, value]) => ({ name, value }))
      await admin.deleteTopics({ topics: [topic] })
      await admin.createTopics({
        topics: [{ topic, numPartitions, configEntries }],
        waitForLeaders: false,
      })
      await this.#produce()
    }
  }

  /** Runs a command, during which one of these requests may fail once, fail for good, or bring a signal. */
  async #run(
    command: Parameters<typeof runCommand>[0],
    argv: readonly string[],
    { broker, flags }: Target,
    apis: readonly Api[],
  ): Promise<Outcome> {
    const fault =
      apis.length === 0
        ? 'none'
        : this.#pick(['none', 'retriable', 'close-after', 'lasting', 'final', 'signal'] as const)
    const [api, nth] = [apis.length === 0 ? 'Fetch' : this.#pick(apis), this.#pick([1, 1, 1, 2, 3])]
    const lasts = fault === 'lasting' || fault === 'final'
    let count = 0
    const interception = broker.intercept(api, () => {
      if (++count < nth || (count > nth && !lasts) || fault === 'none') return 'pass'
      if (fault === 'close-after') return fault
      if (fault !== 'signal') return { error: ERRORS[api][fault === 'final' ? 1 : 0] }
      process.emit('SIGINT')
      return 'pass'
    })
    const run = await runCommand(command, [
      ...argv,
      ...flags,
      ...(lasts ? ['--retry-timeout', '0'] : []),
    ])
    interception.remove()
    const isDisturbed = fault !== 'none' && count >= nth
    const isInterrupted = isDisturbed && fault === 'signal'
    const how = isDisturbed ? ` (${fault} at ${api} ${nth})` : ''
    this.steps.push(
      `${command.name} ${argv.join(' ')}${how}: ${run.exitStatus}\n${run.stderr}`.trim(),
    )
    expect(run.stderr).not.toContain('This is unexpected')
    if (run.exitStatus === 0 && !isInterrupted) this.counts.succeeded++
    // Without the response to CreateTopics, a restore cannot know who has created the topic.
    const mayFail = lasts || (fault === 'close-after' && api === 'CreateTopics')
    return { ...run, isDisturbed: isInterrupted || (isDisturbed && mayFail), isInterrupted }
  }

  async #mirror(mayFail: boolean): Promise<boolean> {
    const ledger = this.#ledger
    const argv = [this.#backup, '--once', '--keep', this.#keeps ? 'forever' : '0']
    const run = await this.#run(Mirror, argv, this.#live, mayFail ? MIRROR_APIS : [])
    this.#backedUp = undefined
    this.#ledgers.add(ledger)
    if (/before they were copied/.test(run.stderr)) this.#mirrored.excuse(ledger)
    const hasLoss = this.#keeps && LOSS.test(run.stderr)
    if (hasLoss) this.#judgeLoss(run)
    if (run.isInterrupted || hasFailed(run, hasLoss ? 3 : 0)) return false
    const found = await contentsOf(this.#backup)
    if (this.#keeps) this.#mirrored.compare(found.entries, ledger)
    else expect(found.entries).toEqual(ledger.live)
    if (run.isDisturbed && /configs of|group/.test(run.stderr)) return false
    expect(found.commits).toEqual(ledger.commits)
    this.#hasGap = [...ledger.deleted].some((each) => this.#reported.has(each))
    this.#backedUp = new Ledger(ledger.partitionCount, found)
    return true
  }

  /** Each loss fails one run, and only a deletion can cause one. */
  #judgeLoss({ stderr, isInterrupted }: Outcome): void {
    const gaps = [...stderr.matchAll(GAP)].map(([, first, last, partition]) => ({
      ...{ partition: Number(partition), first: Number(first), last: Number(last) },
    }))
    for (const { partition, first, last } of gaps) {
      const entry = this.#ledgers
        .values()
        .flatMap(({ deleted }) => deleted)
        .find((it) => it.partition === partition && it.offset === last && !this.#reported.has(it))
      expect(entry, `offsets ${first} to ${last} of t-${partition}`).toBeDefined()
      if (!isInterrupted) this.#reported.add(entry)
    }
  }

  async #exportTopic(mayFail: boolean): Promise<boolean> {
    const [ledger, { file, kept, ledgers, rows }] = [this.#ledger, this.#export]
    ledgers.add(ledger)
    const argv = ['--topic', 't', '-o', file, '--resume']
    const run = await this.#run(Export, argv, this.#live, mayFail ? EXPORT_APIS : [])
    if (run.exitStatus !== 0 && ledgers.size > 1 && /was replaced|not among/.test(run.stderr)) {
      this.#export = newExport()
      return this.#exportTopic(mayFail)
    }
    if (run.stderr.includes('are not in the log')) kept.excuse(ledger)
    if (hasFailed(run, run.stderr.includes('lacks the records') ? 3 : 0)) return false
    const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1)
    const found = lines.map((line) => entryOf(JSON.parse(line) as Entry))
    expect(found.slice(0, rows.length)).toEqual(rows)
    this.#export.rows = found
    // The rows of an earlier topic stay if the new one has no record at their offsets.
    const has = ({ entries }: Ledger, row: Entry): boolean =>
      entries.some(({ value, offset }) => value === row.value && offset === row.offset)
    const isEarlier = (row: Entry): boolean =>
      !has(ledger, row) && [...ledgers].some((each) => has(each, row))
    kept.compare(found.filter((row) => !isEarlier(row)).sort(byPartition), ledger)
    return true
  }

  /** In the live cluster, the restore follows a deletion of the topic, and the history goes on with its result. */
  async #restore(target: Target): Promise<void> {
    if (this.#backedUp === undefined) return
    const expected = renumbered(this.#backedUp)
    const hasGap = this.#hasGap
    if (hasGap)
      expect(
        (await this.#run(Restore, [this.#backup, '--yes'], await newTarget(), [])).exitStatus,
      ).toBe(3)
    if (target === this.#live) {
      this.steps.push('delete the topic')
      await this.#admin.deleteTopics({ topics: ['t'] })
      this.#ledger = new Ledger(this.#backedUp.partitionCount, expected)
    }
    await this.#attempts(async (mayFail) => {
      const argv = [this.#backup, '--yes', ...(hasGap ? ['--skip-damaged'] : [])]
      const run = await this.#run(Restore, argv, target, mayFail ? APIS : [])
      if (hasFailed(run, hasGap ? 3 : 0)) return false
      expect(await contentsOf(...target.flags)).toEqual(expected)
      expect(run.stderr).not.toContain('Retention cannot be turned off')
      expect(await target.configs()).toEqual(CONFIG)
      return true
    }, true)
  }
}

function newExport() {
  const file = join(temporaryDir(), 't.ndjson')
  return { file, kept: new KeptRecords(), ledgers: new Set<Ledger>(), rows: [] as Entry[] }
}

/** Only a disturbed command may fail. */
function hasFailed({ exitStatus, isDisturbed }: Outcome, expected = 0): boolean {
  if (!isDisturbed) expect(exitStatus).toBe(expected)
  return exitStatus !== 0 && isDisturbed
}

function entryOf({
  partition = 0,
  offset,
  timestamp,
  value,
}: Omit<Entry, 'partition'> & Partial<Entry>): Entry {
  return { partition, offset, timestamp, value }
}

async function contentsOf(...source: string[]): Promise<Contents> {
  const entries = (await recordsIn(...source, '--topic', 't')).map(entryOf)
  const commits = await offsetsIn(...source)
  return {
    entries,
    commits: commits.map(({ groupId, partition, offset }) => ({ groupId, partition, offset })),
  }
}
