import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import Restore from '../../../src/commands/restore.ts'
import { KafkatsError, openLog } from '../../../src/index.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { SEED } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { succeeds } from '../../support/succeeds.ts'
import {
  type Entry,
  type Ledger,
  PARTITIONS,
  TOPIC,
  writeLedger,
} from '../../support/transaction-ledger.ts'

/**
 * Each reader gives the committed records of the ledger, or fails. There are two exceptions, both for printing: it shows undecided
 * records, and it reads one disk of two. A note says so in both cases.
 */

let ledger: Ledger
beforeAll(async () => {
  ledger = await writeLedger(SEED)
})

interface Given {
  readonly paths: string[]
  readonly topic?: string
}

/** The values or their number, or the error with which the reader has failed. */
type Reader = (given: Given) => Promise<string[] | number | Error>

const onNote = () => undefined
const argsOf = ({ paths, topic }: Given) => [...paths, ...(topic ? ['--topic', topic] : [])]
const linesOf = (text: string) => text.split('\n').slice(0, -1)
const valuesIn = (file: string) =>
  linesOf(readFileSync(file, 'utf8')).map((line) => (JSON.parse(line) as Entry).value)
const print = (given: Given, ...flags: string[]) =>
  runCommand(Read, [...argsOf(given), '--template', '%s\\n', ...flags])

async function printed(given: Given, ...flags: string[]) {
  const { exitStatus, stdout, stderr } = await print(given, ...flags)
  return exitStatus === 0 ? linesOf(stdout) : new Error(stderr)
}

async function exported(given: Given, ...runs: string[][]) {
  const file = join(temporaryDir(), 'out.ndjson')
  for (const flags of runs) {
    const { exitStatus, stderr } = await runCommand(Export, [
      ...argsOf(given),
      '-o',
      file,
      ...flags,
    ])
    if (exitStatus !== 0) return new Error(stderr)
  }
  return valuesIn(file)
}

async function unlessRejected(read: () => Promise<string[]>) {
  return read().catch((error: unknown) => {
    if (error instanceof KafkatsError) return error
    throw error
  })
}

const READERS: Record<string, Reader> = {
  '--count': async (given) => {
    const { exitStatus, stdout, stderr } = await runCommand(Read, [...argsOf(given), '--count'])
    return exitStatus === 0 ? Number(stdout) : new Error(stderr)
  },
  export: (given) => exported(given, []),
  '--resume': (given) => exported(given, ['--until-offset', '40'], ['--resume']),
  'copy --topic': async ({ paths }) => {
    const copy = join(temporaryDir(), 'copy')
    const flags = ['--topic', TOPIC, '--partitions', '1']
    const { exitStatus, stderr } = await runCommand(Copy, [...paths, copy, ...flags])
    if (exitStatus === 2) expect(existsSync(copy)).toBe(false)
    return exitStatus === 0
      ? printed({ paths: [copy] }, '--isolation', 'read_uncommitted')
      : new Error(stderr)
  },
  readRecords: ({ paths, topic }) =>
    unlessRejected(async () => {
      const values: string[] = []
      for await (const { value } of readRecords(paths, { topic, onNote }))
        values.push(value as string)
      return values
    }),
  exportRecords: ({ paths, topic }) =>
    unlessRejected(async () => {
      const output = join(temporaryDir(), 'out.ndjson')
      await exportRecords(paths, { topic, output, onNote })
      return valuesIn(output)
    }),
}

const isCommitted = ({ outcome }: Entry) => outcome === 'committed'
const valuesOf = (entries: readonly Entry[]) => entries.map(({ value }) => value)
const latestOf = (entries: readonly Entry[]) =>
  valuesOf([...new Map(entries.map((it) => [it.key, it])).values()]).sort()
const dirOf = (partition: number) =>
  join(ledger.disks[partition % 2] ?? '', `${TOPIC}-${partition}`)
const entriesOf = (partition: number) => ledger.entries.filter((it) => it.partition === partition)
const segmentsOf = (partition: number) =>
  readdirSync(dirOf(partition)).filter((name) => name.endsWith('.log'))

/**
 * @param reason the only one for which a reader may fail
 * @returns the names of the readers that have failed
 */
async function judge(given: Given, entries: readonly Entry[], reason?: RegExp): Promise<string[]> {
  const committed = entries.filter(isCommitted)
  const failed: string[] = []
  const readers = { ...READERS, '--latest-per-key': () => exported(given, ['--latest-per-key']) }
  for (const [name, read] of Object.entries<Reader>(readers)) {
    const result = await read(given)
    const values = name === '--latest-per-key' ? latestOf(committed) : valuesOf(committed).sort()
    if (result instanceof Error) {
      expect(result.message, name).toMatch(reason ?? 'no failure')
      failed.push(name)
    } else if (typeof result === 'number') expect(result, name).toBe(committed.length)
    else expect(result.sort(), name).toEqual(values)
  }
  return failed
}

describe('whole sources', () => {
  it('gives the ledger from both disks, and counts the rest in a note', async () => {
    const given = { paths: [...ledger.disks], topic: TOPIC }
    expect(await judge(given, ledger.entries)).toEqual([])
    const committed = ledger.entries.filter(isCommitted)
    const { stdout, stderr } = await print(given)
    expect(linesOf(stdout).sort()).toEqual(valuesOf(committed).sort())
    expect(stderr).toContain(`left out ${ledger.entries.length - committed.length} records`)
    const latest = await printed(given, '--latest-per-key')
    expect(Array.isArray(latest) ? latest.sort() : latest).toEqual(latestOf(committed))
  })

  it('restores the same records', async () => {
    const at = ['--bootstrap-server', (await served()).bootstrapServers.join()]
    await succeeds(Restore, ...ledger.disks, ...at, '--yes')
    const restored = await printed({ paths: at, topic: TOPIC }, '--isolation', 'read_uncommitted')
    expect(restored).toEqual(valuesOf(ledger.entries.filter(isCommitted)))
  })

  it.each(PARTITIONS)('gives the ledger of partition %i', async (partition) => {
    const given = { paths: [dirOf(partition)] }
    const values = valuesOf(entriesOf(partition).filter(isCommitted))
    expect(await judge(given, entriesOf(partition))).toEqual([])
    expect(await printed(given)).toEqual(values)
    for (const last of [1, 7, 30])
      expect(await printed(given, '--last', String(last))).toEqual(values.slice(-last))
    await using log = await openLog(dirOf(partition), { readOnly: true, onNote })
    const read: string[] = []
    for await (const { value } of log.read()) read.push(String(value))
    expect(read).toEqual(values)
    for (const entry of entriesOf(partition).slice(-20)) {
      const record = await log.get(entry.offset)
      expect(record?.value?.toString()).toBe(isCommitted(entry) ? entry.value : undefined)
    }
  })
})

describe('parts', () => {
  const entriesIn = (partition: number, names: readonly string[]) => {
    const bases = segmentsOf(partition)
    const segmentOf = ({ offset }: Entry) => bases.findLast((name) => parseInt(name) <= offset)
    return entriesOf(partition).filter((it) => names.includes(segmentOf(it) ?? ''))
  }

  it('gives the ledger of a copy of all segments before the open transactions', async () => {
    const [dir, entries] = [join(temporaryDir(), `${TOPIC}-0`), entriesOf(0)]
    mkdirSync(dir)
    for (const name of segmentsOf(0)) copyFileSync(join(dirOf(0), name), join(dir, name))
    const end = entries.find(({ outcome }) => outcome === 'open')?.offset ?? Infinity
    const before = entries.filter((it) => it.offset < end && isCommitted(it))
    const flags = end === Infinity ? [] : ['--until-offset', String(end)]
    expect(await exported({ paths: [dir] }, flags)).toEqual(valuesOf(before))
  })

  it('gives the ledger of a segment in its directory', async () => {
    for (const name of segmentsOf(1).slice(0, 3)) {
      const given = { paths: [join(dirOf(1), name)] }
      expect(await judge(given, entriesIn(1, [name]))).toEqual([])
    }
  })

  it.each([
    ['the first segment', (names: string[]) => names.slice(0, 1)],
    ['the first half', (names: string[]) => names.slice(0, Math.ceil(names.length / 2))],
    ['every other segment', (names: string[]) => names.filter((_, n) => n % 2 === 0)],
    ['all segments', (names: string[]) => names],
  ])('gives the ledger of a copy of %s, or fails', async (_, choose) => {
    for (const partition of PARTITIONS.slice(0, 2)) {
      const dir = join(temporaryDir(), `${TOPIC}-${partition}`)
      const names = choose(segmentsOf(partition))
      mkdirSync(dir)
      for (const name of names) copyFileSync(join(dirOf(partition), name), join(dir, name))
      // One partition is named by its directory, and the other file by file.
      const given = { paths: partition === 0 ? [dir] : names.map((name) => join(dir, name)) }
      const entries = entriesIn(partition, names)
      const failed = await judge(given, entries, /is undecided/)
      const isWhole = names.length === segmentsOf(partition).length
      if (entries.some(({ outcome }) => outcome === 'open')) expect(failed).toHaveLength(7)
      else if (isWhole) expect(failed).toEqual([])

      const { exitStatus, stdout, stderr } = await print(given)
      const committed = valuesOf(entries.filter(isCommitted))
      expect(exitStatus, stderr).toBe(0)
      expect(linesOf(stdout).filter((it) => committed.includes(it))).toEqual(committed)
      if (!stderr.includes('undecided records are shown'))
        expect(linesOf(stdout)).toEqual(committed)
    }
  })

  it.each([0, 1])('does not take disk %i for the node', async (disk) => {
    const given = { paths: [ledger.disks[disk] ?? ''], topic: TOPIC }
    expect(await judge(given, ledger.entries, /log director|is lost|are lost/)).toHaveLength(7)
    const { stdout, stderr } = await print(given)
    const own = ledger.entries.filter((it) => it.partition % 2 === disk && isCommitted(it))
    expect(linesOf(stdout)).toEqual(valuesOf(own))
    expect(stderr).toMatch(/log director|is lost|are lost/)
  })
})
