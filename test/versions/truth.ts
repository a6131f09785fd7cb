import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import Read from '../../src/commands/read.ts'
import { parseJsonExact } from '../../src/render/json.ts'
import { runCommand } from '../support/run-command.ts'

/** What a release's own consumer read of one partition, as test/versions/broker/Workload.java wrote it down. */
export interface Truth {
  /** Directory of the partition. */
  readonly partition: string
  readonly isolation: 'read_uncommitted' | 'read_committed'
  readonly begin: bigint
  readonly end: bigint
  /** A line for each record: offset, timestamp, its type, key, value, headers. */
  readonly records: readonly string[]
}

/** All files of a directory `truth`, by name. */
export function truthsOf(dir: string): Truth[] {
  return readdirSync(dir)
    .filter((name) => /\.read_(un)?committed$/.test(name))
    .sort()
    .map((name) => {
      const at = name.lastIndexOf('.')
      const [head = '', ...records] = readFileSync(join(dir, name), 'utf8').trimEnd().split('\n')
      const [, begin = '', end = ''] = head.split(' ')
      return {
        partition: name.slice(0, at),
        isolation: name.slice(at + 1) as Truth['isolation'],
        begin: BigInt(begin),
        end: BigInt(end),
        records: records.map((line) => line.trimEnd()),
      }
    })
}

interface ReadRecord {
  readonly offset: number | bigint
  readonly timestamp: number | bigint
  readonly timestampType: string
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [string, string | null])[]
}

const text = (bytes: string | null): string => bytes ?? '~'

/** The same lines by `kafkats read`. */
export async function readLines(
  logDir: string,
  { partition, isolation }: Truth,
): Promise<string[]> {
  const options = ['--format', 'ndjson', '--encoding', 'base64', '--isolation', isolation]
  const { stdout, stderr, exitStatus } = await runCommand(Read, [
    join(logDir, partition),
    ...options,
  ])
  if (exitStatus !== 0) throw new Error(`read ended with ${exitStatus}: ${stderr}`)
  const lines = stdout === '' ? [] : stdout.trimEnd().split('\n')
  return lines.map((line) => {
    const record = parseJsonExact(line) as ReadRecord
    const headers = record.headers.map(([key, value]) => `${key}=${text(value)};`).join('')
    const { offset, timestamp, timestampType, key, value } = record
    return `${offset} ${timestamp} ${timestampType} ${text(key)} ${text(value)} ${headers}`.trimEnd()
  })
}
