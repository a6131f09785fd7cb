import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import Read from '../../../src/commands/read.ts'
import { unpackedFixture } from '../dirs/unpacked.ts'
import { type CommandRun, runCommand } from '../run-command.ts'

export const TIERED_SETS = [
  'local-tiered-storage',
  'aiven-plain',
  'aiven-zstd',
  'aiven-zstd-encrypted',
  'aiven-cluster',
] as const
export const ISOLATIONS = ['read_uncommitted', 'read_committed'] as const

/** A record as the fixtures' truth has it. */
export interface TrueRecord {
  readonly offset: number
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [string, string | null])[]
  readonly leaderEpoch: number
}

/** One set of `fixtures/tiered`, unpacked. */
export class TieredSet {
  readonly name: string
  /** The directory that holds the set's own. */
  readonly parent: string
  readonly dir: string
  readonly bucket: string
  /** `--remote-key`, if the set needs it. */
  readonly keyFlags: readonly string[]

  constructor(name: (typeof TIERED_SETS)[number]) {
    const parent = unpackedFixture(`tiered/${name}`)
    this.name = name
    this.parent = parent
    this.dir = join(parent, name)
    this.bucket = join(this.dir, 'bucket')
    this.keyFlags = existsSync(this.path('keys'))
      ? ['--remote-key', `test-key=${this.path('keys/test-key.private.pem')}`]
      : []
  }

  path(...parts: readonly string[]): string {
    return join(this.dir, ...parts)
  }

  /** The log directories that have partitions of the truth, with those. */
  get roots(): readonly (readonly [logDir: string, partitions: readonly string[]])[] {
    const brokers = ['broker-1', 'broker-2'].map((name) => this.path(name)).filter(existsSync)
    return brokers.map((logDir) => [
      logDir,
      readdirSync(logDir).filter((name) =>
        existsSync(this.path('truth', `${name}.read_committed.ndjson`)),
      ),
    ])
  }

  truth(
    partition: string,
    isolation: (typeof ISOLATIONS)[number] = 'read_uncommitted',
  ): TrueRecord[] {
    return linesOf<TrueRecord>(
      readFileSync(this.path('truth', `${partition}.${isolation}.ndjson`), 'utf8'),
    )
  }

  /** The path of the one object of a partition whose name begins with a base offset and ends with a suffix. */
  object(topic: string, baseOffset: number, suffix: string): string {
    const pattern = new RegExp(`(^|/)${topic}-(0-.{22}|.{22}/0)/0*${baseOffset}-.{22}\\${suffix}$`)
    const found = readdirSync(this.bucket, { recursive: true, encoding: 'utf8' }).find((key) =>
      pattern.test(key),
    )
    if (found === undefined) throw new Error(`${this.name} has no object like ${pattern.source}`)
    return join(this.bucket, found)
  }
}

interface PrintedRecord extends Omit<TrueRecord, 'leaderEpoch'> {
  readonly topic?: string
  readonly partition?: number
  readonly partitionLeaderEpoch: number
}

/** Runs `read`, and gives its records in the form of the truth: all, and by partition if a log directory was read. */
export async function readRecords(
  ...argv: readonly string[]
): Promise<CommandRun & { records: TrueRecord[]; of(partition: string): TrueRecord[] }> {
  const run = await runCommand(Read, [...argv, '--format', 'ndjson', '--encoding', 'base64'])
  const printed = linesOf<PrintedRecord>(run.stdout)
  const asTruth = ({
    offset,
    timestamp,
    key,
    value,
    headers,
    partitionLeaderEpoch,
  }: PrintedRecord): TrueRecord => ({
    ...{ offset, timestamp, key, value, headers, leaderEpoch: partitionLeaderEpoch },
  })
  const of = (name: string): TrueRecord[] =>
    printed.filter(({ topic, partition }) => `${topic}-${partition}` === name).map(asTruth)
  return { ...run, records: printed.map(asTruth), of }
}

function linesOf<T>(text: string): T[] {
  return text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as T]))
}
