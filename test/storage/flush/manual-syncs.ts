import { basename } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { ForwardingFile, ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { Log, type ConfigProperties, type LogOptions } from '../../../src/storage/index.ts'
import { permitWithoutCuts } from '../../../src/storage/opening/consent.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'

export const DIR = '/data/orders-0'

/** Syncs in other threads end when the test says so. Each covers what was written before it began, and no more. */
export class HeldSyncs extends ForwardingFileSystem {
  /** Names of what the event loop has waited for. */
  readonly onLoop: string[] = []
  readonly #held: (() => void)[] = []

  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    return Object.assign(new ForwardingFile(file), {
      sync: () => {
        this.onLoop.push(basename(path))
        file.sync()
      },
      syncAhead: () => this.#hold(() => file.sync()),
    })
  }

  override syncDirectory(dir: string): void {
    this.onLoop.push(basename(dir))
    super.syncDirectory(dir)
  }

  override syncDirectoryInBackground(dir: string): Promise<void> {
    return this.#hold(() => super.syncDirectory(dir))
  }

  async #hold(sync: () => void): Promise<void> {
    try {
      sync()
    } finally {
      await new Promise<void>((end) => this.#held.push(end))
    }
  }

  /** Ends syncs in their order, and lets happen what follows. @returns how many there were */
  async release(most = Infinity): Promise<number> {
    for (let count = 0; ; count++) {
      // Those in a line may each take a turn.
      for (let i = 0; i < 30; i++) await nextTurn()
      const end = count < most ? this.#held.shift() : undefined
      if (end === undefined) return count
      end()
    }
  }
}

/** Two of these fill a segment of {@link CONFIG}, by its age. */
export function batch(index: number): Buffer {
  const builder = new BatchBuilder({ producerId: 7n, producerEpoch: 0, baseSequence: index })
  builder.append(BigInt(1000 + index * 10), { key: Buffer.from('key'), value: Buffer.of(index) })
  return builder.build() ?? Buffer.alloc(0)
}

export const CONFIG = { 'segment.ms': '15', 'segment.index.bytes': '120' }
export const OPTIONS: LogOptions = { config: CONFIG, isLogDirLocked: true, now: () => 5000n }

/** A broker's log on a disk in memory. */
export function heldLog(
  config: ConfigProperties = {},
  options: LogOptions = {},
  newTopicId?: string,
): { log: Log; disk: FaultFileSystem; syncs: HeldSyncs; failures: unknown[] } {
  const disk = new FaultFileSystem()
  const syncs = new HeldSyncs(disk)
  const failures: unknown[] = []
  const log = Log.load(DIR, {
    permit: permitWithoutCuts(),
    ...OPTIONS,
    config: { ...CONFIG, ...config },
    fs: new DescriptorPool(syncs, 4),
    backgroundSync: { run: (job) => job(), onFailure: (error) => failures.push(error), newTopicId },
    ...options,
  })
  return { log, disk, syncs, failures }
}

/** Appends as a client. @returns the offset, or the error */
export function produce(log: Log, index: number): Promise<unknown> {
  return Promise.resolve(log.appendAsLeaderAsync(batch(index), {})).then(
    ({ firstOffset }) => Number(firstOffset),
    (error: unknown) => error,
  )
}
