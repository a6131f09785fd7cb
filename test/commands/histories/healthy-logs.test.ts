import { join } from 'node:path'
import { ConfigResourceTypes } from 'kafkajs'
import { expect, onTestFailed, test } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { History } from '../../support/cluster-histories/history.ts'
import { seededRandom } from '../../support/fault-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part } from '../../support/part.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { runLine } from '../../support/readers.ts'
import { newStateDirectory, newTarget } from '../../support/restore.ts'
import { connected } from '../../support/server/served.ts'

/** Changes the topic `orders` only on purpose, so no command may ever exit with 3. */
class HealthyHistory {
  readonly lines: string[] = []
  readonly #history: History
  readonly #random: () => number
  readonly #mirrors = [temporaryDir(), temporaryDir()] as const
  /** The log directories that steps have written; the last is the source of the next such step. */
  readonly #copies: string[] = []
  #policy = 'compact'

  constructor(history: History, seed: number) {
    this.#history = history
    this.#random = seededRandom(seed)
  }

  below(limit: number): number {
    return Math.floor(this.#random() * limit)
  }

  /** Each batch gets its own segment, and most keys are overwritten soon. */
  async send(): Promise<void> {
    for (let left = 2 + this.below(4); left > 0; left--) {
      const keys = ['hot', 'hot', `key ${this.below(1000)}`]
        .slice(this.below(3))
        .slice(0, 1 + this.below(2))
      await this.#history.send(keys.length, { keys })
    }
  }

  async compact(): Promise<void> {
    const id = this.#replicas[this.below(this.#replicas.length)] ?? 1
    await this.#whileStopped(() => this.#compactAt(id))
  }

  /** A follower returns after its leader has compacted what it has missed. */
  async pauseFollower(): Promise<void> {
    const { cluster } = this.#history
    const leader = cluster.leaderOf('orders')
    const follower = this.#replicas.find((id) => id !== leader)
    if (follower === undefined) return
    await cluster.stop(follower)
    await this.send()
    await this.#whileStopped(() => this.#compactAt(leader))
  }

  async #compactAt(id: number): Promise<void> {
    const flags = ['--config=cleanup.policy=compact', '--yes', '--no-backup']
    if (this.#policy === 'compact') await this.#run('compact', this.#history.replica(id), ...flags)
  }

  async changePolicy(): Promise<void> {
    this.#policy = this.#policy === 'compact' ? 'delete' : 'compact'
    const configs = { 'cleanup.policy': this.#policy, 'retention.ms': '-1', 'segment.ms': '60000' }
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
    const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'orders', configEntries }]
    await (await this.#history.admin()).alterConfigs({ validateOnly: false, resources })
  }

  async addReplica(): Promise<void> {
    const { cluster } = this.#history
    const added = [1, 2, 3].filter((id) => !this.#replicas.includes(id)).slice(0, 1)
    const partitions = [{ partitionIndex: 0, replicas: [...this.#replicas, ...added] }]
    await callJson(await connected(cluster.broker(1)), 'AlterPartitionReassignments', 0, {
      ...{ timeoutMs: 30_000, allowReplicationFactorChange: true },
      topics: [{ name: 'orders', partitions }],
    })
  }

  async deleteRecords(): Promise<void> {
    if (this.#policy === 'delete') await this.#history.deleteBefore(this.below(this.#end))
  }

  async erase(): Promise<void> {
    const dirs = this.#replicas.map((id) => this.#history.replica(id))
    const flags = [`--offset=${this.below(this.#end)}`, '--yes', '--no-backup']
    await this.#whileStopped(() => this.#run('erase', ...dirs, ...flags))
  }

  async mirror(): Promise<void> {
    const at = this.below(2)
    const logDir = this.#mirrors[at] ?? expect.unreachable()
    const server = `--bootstrap-server=${this.#history.cluster.bootstrapServers.join()}`
    await this.#run('mirror', logDir, server, '--once', `--keep=${at === 0 ? 0 : 'forever'}`)
    await this.#check(logDir)
  }

  async copy(): Promise<void> {
    const logDir = temporaryDir()
    const copy = (from: string) =>
      this.#run('copy', join(from, 'orders-0'), join(logDir, 'orders-0'))
    await this.#withSource(copy)
    await this.#check(logDir)
  }

  async adopt(): Promise<void> {
    const logDir = join(temporaryDir(), 'adopted')
    await this.#withSource((from) => this.#run('adopt', from, '--topic=orders', '--into', logDir))
    await this.#check(logDir)
  }

  async restore(): Promise<void> {
    const { flags } = await newTarget()
    await this.#withSource((from) => this.#run('restore', from, '--topic=orders', ...flags))
  }

  async end(): Promise<void> {
    const { cluster } = this.#history
    const logDirs = this.#replicas.map((id) => join(cluster.dir, `broker${id}`))
    await this.#history.end()
    for (const logDir of [cluster.dir, ...logDirs]) await this.#check(logDir)
    for (const logDir of logDirs.slice(1))
      await this.#run('recover', logDir, '--topic=orders', '--from', cluster.dir, '--dry-run')
  }

  get #replicas(): number[] {
    return this.#history.cluster.partition('orders').replicas
  }

  get #end(): number {
    return (this.#history.ledger.at(-1)?.offset ?? 0) + 1
  }

  /** The source is the latest copy, or else the newest replica. */
  async #withSource(work: (logDir: string) => Promise<void>): Promise<void> {
    const last = this.#copies.at(-1)
    if (last !== undefined && this.below(3) > 0) return work(last)
    const logDir = join(this.#history.cluster.dir, `broker${this.#replicas.at(-1)}`)
    await this.#whileStopped(() => work(logDir))
  }

  async #whileStopped(work: () => Promise<void>): Promise<void> {
    const { cluster } = this.#history
    const ids = this.#replicas
    for (const id of ids) await cluster.stop(id)
    await work()
    for (const id of ids.toReversed()) await cluster.start(id)
  }

  async #check(logDir: string): Promise<void> {
    await this.#run('verify', logDir)
    await this.#run('read', logDir, '--topic=orders', '--count')
    this.#copies.push(logDir)
  }

  async #run(...words: string[]): Promise<void> {
    const line = words.map(shellQuoted).join(' ')
    this.lines.push(line)
    const { exitStatus, output } = await runLine(line)
    expect(exitStatus, output).toBe(0)
  }
}

const STEPS = [
  ...(['send', 'compact', 'changePolicy', 'addReplica', 'deleteRecords', 'erase'] as const),
  ...(['pauseFollower', 'mirror', 'mirror', 'copy', 'adopt', 'restore'] as const),
]
type Step = (typeof STEPS)[number]

async function play(seed: number, stepsOf: (played: HealthyHistory) => readonly Step[]) {
  newStateDirectory()
  const config = { 'cleanup.policy': 'compact' }
  const history = await History.start({ replicationFactor: 1, config })
  const played = new HealthyHistory(history, seed)
  onTestFailed(() => console.error(played.lines.join('\n')))
  for (const step of ['send', 'send', ...stepsOf(played), 'end'] as const) {
    played.lines.push(`# ${step}`)
    await history.cluster.settled()
    await played[step]()
  }
}

test('a topic that was once compacted is intact in its new replica and in its copies', () =>
  play(1, () => [
    'compact',
    'changePolicy',
    'addReplica',
    'adopt',
    'mirror',
    'copy',
    'adopt',
    'restore',
  ]))

test('a follower whose leader has compacted what it missed is intact', () =>
  play(2, () => ['addReplica', 'pauseFollower']))

const SEEDS = Array.from({ length: 60 }, (_, index) => index + 1)

test.each(part(SEEDS, 30))('healthy history %i gives no command status 3', (seed) =>
  play(seed, (played) =>
    (['compact', ...STEPS, 'send'] as const)
      .map((step) => ({ step, rank: played.below(1000) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ step }) => step),
  ),
)
