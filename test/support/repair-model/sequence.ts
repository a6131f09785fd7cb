import { appendFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { seededRandom } from '../fault-file-system.ts'
import { runCommand } from '../run-command.ts'
import { verified } from '../verified.ts'
import { type Entry, Model } from './model.ts'
import { flagsOf, ISOLATIONS, rightReads, rowsIn, startsIn } from './reads.ts'
import { expectModel, followCompaction, rowOf, servedFrom, withBrokerLog } from './served.ts'

const MINUTE = 60_000
const MONTH = 30 * 24 * 60 * MINUTE
const KEYS = ['a', 'b', 'c', 'd', 'e']
const IDEMPOTENT_PRODUCER = 9

interface Result {
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly backup?: string | null
}

/** Random commands on one partition, and on its model. */
export class Sequence {
  model = new Model()
  dir: string
  hasEmptiedSegment = false
  readonly #folder: string
  readonly #name: string
  readonly #random: () => number
  /** Reads draw their own numbers, so that a seed always gives the same commands. */
  readonly #randomRead: () => number
  readonly #segmentBytes: number
  readonly #history: string[] = []
  #wasCompacted = false
  #now = Date.UTC(2020, 0, 1)
  #undo: { backup: string; model: Model; hasEmptiedSegment: boolean }[] = []

  private constructor(dir: string, seed: number) {
    this.#folder = dir
    this.#name = `model${seed}-0`
    this.#random = seededRandom(seed)
    this.#randomRead = seededRandom(seed)
    this.#segmentBytes = this.#pick([250, 400, 900])
    this.dir = this.#makeLogDirectory(join(dir, 'data'))
  }

  /** Fills a partition below `folder`, and compares it with the model after each of several commands. */
  static async run(dir: string, seed: number): Promise<Sequence> {
    const sequence = new Sequence(dir, seed)
    try {
      await sequence.#play()
      return sequence
    } catch (error) {
      const steps = sequence.#history.join('\n').replaceAll(dir, '.')
      if (error instanceof Error) error.message += `\nin sequence ${seed}:\n${steps}`
      throw error
    }
  }

  async #play(): Promise<void> {
    for (let i = 6 + this.#below(8); i > 0; i--) await this.#append()
    await this.#check()
    // oxlint-disable typescript/unbound-method -- each step is called with this object
    const steps = [
      ...[this.#append, this.#append, this.#truncate, this.#truncate, this.#deleteRecords],
      ...[this.#recover, this.#reindex, this.#retain, this.#compact, this.#compact],
      ...[this.#erase, this.#erase, this.#copy, this.#adopt, this.#restore],
    ]
    // oxlint-enable typescript/unbound-method
    for (let i = 0; i < 8; i++) {
      this.#now += this.#pick([MINUTE, 3 * MONTH])
      await this.#pick(steps).call(this)
      await this.#check()
    }
  }

  async #check(): Promise<void> {
    const { dir, model } = this
    const served = withBrokerLog(dir, this.#now, (log) => servedFrom(log, model))
    expectModel(served, model)
    const { findings } = verified([dirname(dir)], { deep: true })
    // The steps raise the leader epoch without a controller, which verify rightly warns of.
    expect(
      findings.filter(
        ({ severity, code }) => severity !== 'info' && code !== 'E6-epoch-above-metadata',
      ),
    ).toEqual([])
    const starts = startsIn(model)
    const chosen = [0, 1, 2].map(() => starts[Math.floor(this.#randomRead() * starts.length)] ?? {})
    for (const start of [{}, ...chosen]) {
      for (const isolation of ISOLATIONS) {
        const flags = [...flagsOf(start), `--isolation=${isolation}`]
        const read = await runCommand(Read, [dir, '--format=ndjson', ...flags])
        expect(read.exitStatus, read.stderr).toBe(0)
        expect(rightReads(model, start, isolation), flags.join(' ')).toContainEqual(
          rowsIn(read.stdout),
        )
      }
    }
  }

  async #append(): Promise<void> {
    const { model } = this
    this.#now += MINUTE
    if (this.#below(4) === 0) model.epoch++
    const producer = this.#pick([undefined, IDEMPOTENT_PRODUCER, 1, 1, 2])
    const transactionOf = producer === IDEMPOTENT_PRODUCER ? undefined : producer
    const marker = transactionOf && this.#pick([undefined, 'commit', 'commit', 'abort'] as const)
    const isOneBatch = this.#below(2) === 0
    const common = { epoch: model.epoch, transactionOf }
    const records = Array.from({ length: 1 + this.#below(4) }, (_, i) => ({
      ...common,
      offset: model.end + i,
      batch: model.end + (isOneBatch ? 0 : i),
      timestamp: this.#now - this.#below(5 * MINUTE),
      key: this.#pick(KEYS),
      value: this.#below(8) === 0 ? null : `{"n":${this.#below(10)}}`,
    }))
    const flags = [
      ...['--input=ndjson', `--leader-epoch=${model.epoch}`],
      `--compression=${this.#pick(['none', 'gzip'])}`,
      ...(isOneBatch ? [] : ['--batch-size=1']),
      ...(producer ? [`--producer-id=${producer}`] : []),
      ...(transactionOf ? ['--transactional'] : []),
      ...(marker ? [`--${marker}`] : []),
    ]
    const stdin = records.map((it) => `${JSON.stringify(rowOf(it))}\n`).join('')
    await this.#run(Append, [this.dir, ...flags, ...this.#common()], stdin)
    model.entries.push(...records)
    model.end += records.length
    if (marker) {
      const offset = model.end++
      model.entries.push({ ...common, offset, batch: offset, timestamp: this.#now, marker })
    }
    this.#undo = []
  }

  async #truncate(): Promise<void> {
    const { model } = this
    const entry = this.#pick(model.present.slice(model.present.length >> 2)) as Entry | undefined
    if (entry === undefined) return
    const isByEpoch = this.#below(2) === 0
    const goal = isByEpoch ? `--to-epoch=${entry.epoch}` : `--to-offset=${entry.offset}`
    const isKept = (it: Entry) => (isByEpoch ? it.epoch <= entry.epoch : it.offset < entry.batch)
    const kept = model.present.filter(isKept)
    // Where offsets are missing, the log may end anywhere between two batches.
    model.truncateTo((await this.#repair(Truncate, goal)).logEndOffset)
    expect(model.present).toEqual(kept)
  }

  async #deleteRecords(): Promise<void> {
    const { model } = this
    const start = model.start + this.#below((model.end - model.start) / 2)
    await this.#repair(Truncate, `--before-offset=${start}`)
    model.start = start
  }

  async #recover(): Promise<void> {
    if (this.#below(2) === 0) appendFileSync(this.#files(/\.log$/).at(-1) ?? '', 'torn')
    await this.#repair(Recover, ...this.#pick([[], ['--recovery-point=0']]))
    this.#undo = []
  }

  async #reindex(): Promise<void> {
    for (const file of this.#files(/(index|snapshot)$/)) if (this.#below(3) === 0) rmSync(file)
    await this.#repair(Reindex)
    this.#undo = []
  }

  async #retain(): Promise<void> {
    const { model } = this
    const limit = (this.#pick(model.present) as Entry | undefined)?.timestamp ?? this.#now
    const kept = model.present.filter(({ timestamp }) => timestamp >= limit)
    const result = await this.#repair(Retain, `--config=retention.ms=${this.#now - limit}`)
    model.start = Math.max(model.start, result.logStartOffset)
    expect(model.present).toEqual(expect.arrayContaining(kept))
  }

  async #compact(): Promise<void> {
    const { model } = this
    await this.#repair(Compact)
    this.#wasCompacted = true
    withBrokerLog(this.dir, this.#now, (log) => {
      followCompaction(model, log)
      this.hasEmptiedSegment ||= log.segments.slice(0, -1).some((it) => it.maxTimestamp < 0n)
    })
  }

  async #erase(): Promise<void> {
    const first = this.#below(this.model.end)
    const last = first + this.#below(12)
    const keys = [this.#pick(KEYS), this.#pick(KEYS)]
    const time = this.model.entries.at(first)?.timestamp ?? 0
    const [flags, isSelected] = this.#pick<[string[], (entry: Entry) => boolean]>([
      [[`--offset=${first}-${last}`], ({ offset }) => first <= offset && offset <= last],
      [keys.map((key) => `--key=${key}`), ({ key = '' }) => keys.includes(key)],
      [['--where=n > 4'], ({ value }) => /[5-9]/.test(value ?? '')],
      [[`--timestamp=${time}`], ({ timestamp }) => timestamp >= time],
      [[`--until-timestamp=${time}`], ({ timestamp }) => timestamp < time],
    ])
    await this.#repair(Erase, ...flags)
    this.model.erase(isSelected)
  }

  async #copy(): Promise<void> {
    const logDir = join(this.#folder, `copy${this.#history.length}`)
    const flags = this.#pick([[], ['--compression=lz4']])
    await this.#run(Copy, [this.dir, logDir, `--now=${this.#now}`, ...flags])
    this.dir = this.#makeLogDirectory(logDir)
    this.#undo = []
  }

  async #adopt(): Promise<void> {
    const logDir = join(this.#folder, `adopted${this.#history.length}`)
    // A copy has no file that says so.
    const config = this.#wasCompacted ? ['--config=cleanup.policy=compact'] : []
    await this.#run(Adopt, [this.dir, '--into', logDir, ...config])
    // The command goes by the real clock, by which all producers have expired.
    this.#now += MONTH
    this.dir = join(logDir, this.#name)
    this.#undo = []
  }

  async #restore(): Promise<void> {
    const { backup, ...before } = this.#undo.pop() ?? {}
    if (backup === undefined) return
    await this.#run(Restore, [backup])
    Object.assign(this, before)
  }

  async #repair(command: Parameters<typeof runCommand>[0], ...flags: string[]): Promise<Result> {
    const policy = `--config=cleanup.policy=${command === Compact ? 'compact' : 'delete'}`
    const result = await this.#run(command, [this.dir, ...flags, policy, ...this.#common()])
    const { model, hasEmptiedSegment } = this
    if (result.backup)
      this.#undo.push({ backup: result.backup, model: model.clone(), hasEmptiedSegment })
    return result
  }

  #common(): string[] {
    const sizes = [`internal.segment.bytes=${this.#segmentBytes}`, 'segment.index.bytes=1024']
    const configs = [...sizes, 'index.interval.bytes=100']
    return [`--now=${this.#now}`, ...configs.map((config) => `--config=${config}`)]
  }

  async #run(command: Parameters<typeof runCommand>[0], argv: string[], stdin = '') {
    const words = argv.filter((word) => !word.includes('.bytes='))
    this.#history.push(`${command.name} at ${this.model.end}: ${words.join(' ')}`)
    const run = await runCommand(command, [...argv, '--json'], { stdin })
    expect(run.exitStatus, run.output).toBe(0)
    return JSON.parse(run.stdout) as Result
  }

  /** As a broker with ZooKeeper leaves it. Only a log directory can record a log start offset. */
  #makeLogDirectory(logDir: string): string {
    mkdirSync(logDir, { recursive: true })
    writeFileSync(join(logDir, 'meta.properties'), 'version=0\nbroker.id=1\n')
    const line = `${this.#name.replace('-', ' ')} ${this.model.end}`
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), `0\n1\n${line}\n`)
    writeFileSync(join(logDir, '.kafka_cleanshutdown'), '')
    return join(logDir, this.#name)
  }

  #files(pattern: RegExp): string[] {
    const names = readdirSync(this.dir).filter((name) => pattern.test(name))
    return names.sort().map((name) => join(this.dir, name))
  }

  #below(bound: number): number {
    return Math.floor(this.#random() * bound)
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#below(choices.length)] as T
  }
}
