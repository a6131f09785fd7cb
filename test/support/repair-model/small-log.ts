import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Erase from '../../../src/commands/erase.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { PartitionWriter } from '../../../src/storage/index.ts'
import { runCommand } from '../run-command.ts'
import { Model } from './model.ts'
import { followCompaction, rowOf, withBrokerLog } from './served.ts'

const FIRST_TIME = Date.UTC(2020, 0, 1)
const INDEX_BYTES = '1024'

/** Each opens and closes the log, as a restart of a broker does. */
export const STEPS: Readonly<Record<string, (log: SmallLog) => Promise<void> | void>> = {
  'append one': (log) => log.append(1),
  'append two': (log) => log.append(2),
  'new epoch': (log) => {
    log.model.epoch++
    return log.append(1)
  },
  roll: (log) => log.roll(),
  commit: (log) => log.append(1, 'commit'),
  abort: (log) => log.append(1, 'abort'),
  'open transaction': (log) => log.append(1, 'open'),
  'truncate the end': (log) => log.truncateEnd(),
  'truncate the start': (log) => log.truncateStart(),
  compact: (log) => log.compact(),
  erase: (log) => log.erase(),
}

/** A partition of a few regular records, and its model. */
export class SmallLog {
  readonly logDir: string
  readonly dir: string
  readonly model: Model

  private constructor(logDir: string, model: Model) {
    this.logDir = logDir
    this.dir = join(logDir, 't-0')
    this.model = model
  }

  static empty(logDir: string, isLogDirectory: boolean): SmallLog {
    mkdirSync(logDir)
    if (isLogDirectory) {
      writeFileSync(join(logDir, 'meta.properties'), 'version=0\nbroker.id=1\n')
      writeFileSync(join(logDir, '.kafka_cleanshutdown'), '')
    }
    const log = new SmallLog(logDir, new Model())
    log.roll()
    return log
  }

  /** The time follows the offsets, so that equal logs have equal bytes. */
  get now(): number {
    return FIRST_TIME + 1000 * this.model.end
  }

  copyTo(logDir: string): SmallLog {
    cpSync(this.logDir, logDir, { recursive: true })
    return new SmallLog(logDir, this.model.clone())
  }

  async append(count: number, outcome?: 'commit' | 'abort' | 'open'): Promise<void> {
    const { model, now } = this
    const common = { epoch: model.epoch, transactionOf: outcome && 1 }
    const marker = outcome === 'open' ? undefined : outcome
    const records = Array.from({ length: count }, (_, i) => ({
      ...common,
      offset: model.end + i,
      batch: model.end,
      timestamp: now + i,
      key: 'k',
      value: `v${model.end + i}`,
    }))
    const flags = [
      ...['--input=ndjson', `--leader-epoch=${model.epoch}`],
      ...(outcome ? ['--producer-id=1', '--transactional'] : []),
      ...(marker ? [`--${marker}`] : []),
    ]
    await this.#run(Append, flags, records.map((it) => `${JSON.stringify(rowOf(it))}\n`).join(''))
    model.entries.push(...records)
    model.end += count
    if (marker === undefined) return
    const offset = model.end++
    model.entries.push({ ...common, offset, batch: offset, timestamp: now, marker })
  }

  roll(): void {
    const config = { 'segment.index.bytes': INDEX_BYTES }
    const writer = PartitionWriter.open(this.dir, { config, now: () => BigInt(this.now) })
    if (writer.log.segments.at(-1)?.size !== 0) writer.log.roll()
    writer.close({ flush: true })
  }

  async truncateEnd(): Promise<void> {
    const { model } = this
    const { offset = model.end, batch = model.end } = model.present.at(-1) ?? {}
    const kept = model.present.filter((it) => it.offset < batch)
    model.truncateTo(
      (await this.#run(Truncate, [`--to-offset=${offset}`, '--no-backup'])).logEndOffset,
    )
    expect(model.present).toEqual(kept)
  }

  /** Outside a log directory, only whole segments go. */
  async truncateStart(): Promise<void> {
    const { model } = this
    const offset = Math.min(model.start + 1, model.end)
    const { logStartOffset } = await this.#run(Truncate, [
      `--before-offset=${offset}`,
      '--no-backup',
    ])
    expect([model.start, offset]).toContain(logStartOffset)
    model.start = logStartOffset
  }

  /** It rolls first, because the cleaner leaves the active segment alone. */
  async compact(): Promise<void> {
    const { model } = this
    this.roll()
    await this.#run(Compact, ['--config=cleanup.policy=compact', '--no-backup'])
    withBrokerLog(this.dir, this.now, (log) => followCompaction(model, log))
  }

  /** It takes the last record but one if there is one, which leaves a gap before the last batch. */
  async erase(): Promise<void> {
    const { offset = 0 } = this.model.records.slice(-2)[0] ?? {}
    await this.#run(Erase, [`--offset=${offset}`, '--no-backup'])
    this.model.erase((it) => it.offset === offset)
  }

  async #run(command: Parameters<typeof runCommand>[0], flags: string[], stdin = '') {
    const common = [`--now=${this.now}`, `--config=segment.index.bytes=${INDEX_BYTES}`, '--json']
    const run = await runCommand(command, [this.dir, ...flags, ...common], { stdin })
    expect(run.exitStatus, run.output).toBe(0)
    return JSON.parse(run.stdout) as { logStartOffset: number; logEndOffset: number }
  }
}
