import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { type Batch, BatchBuilder, KafkatsError, Log, LogManager, openLog } from '../src/index.ts'
import { exportRecords, readRecords } from '../src/operations/index.ts'
import { temporaryDir } from './support/dirs/temporary.ts'
import { EXHAUSTIVE, isTaken } from './support/part.ts'

/** Records by batch, in two segments. */
const BATCHES = [[0, 1], [2], [3], [4, 5]]
const RECORDS = BATCHES.flat().map((n) => `${n} k${n}=v${n}`)
/** The lowest bit moves a batch by one offset, and the highest makes a number negative. */
const MASKS = EXHAUSTIVE ? [1, 2, 4, 8, 16, 32, 64, 128, 255] : [1, 128]
/** Each reader gets one of so many bytes, and together they get all. */
const ONE_OF = EXHAUSTIVE ? 1 : 4
const CONFIG = { 'segment.index.bytes': '64' }

type Take = (record: { offset: bigint; key: unknown; value: unknown }) => void
type Reader = (dir: string, take: Take) => void | Promise<void>

function closedLog(): string {
  const log = Log.open(join(temporaryDir(), 't-0'), { config: CONFIG })
  for (const [at, numbers] of BATCHES.entries()) {
    if (at === 2) log.roll()
    const builder = new BatchBuilder()
    for (const n of numbers)
      builder.append(BigInt(n + 1), { key: Buffer.from(`k${n}`), value: Buffer.from(`v${n}`) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  log.close()
  return log.dir
}

function byRecords(batch: Batch, take: Take): void {
  for (const record of batch.records()) take(record)
}

function byCursor(batch: Batch, take: Take): void {
  for (const at = batch.cursor(); at.next();)
    take({ offset: at.offset(), key: at.key(), value: at.value() })
}

function walk(log: Log, take: Take, read = byRecords): void {
  try {
    for (const batch of log.batches()) read(batch, take)
  } finally {
    log.close()
  }
}

async function replay(dir: string, take: Take, way: 'read' | 'get'): Promise<void> {
  const log = await openLog(dir, { readOnly: true })
  try {
    if (way === 'read') for await (const record of log.read()) take(record)
    for (let offset = 0; way === 'get' && offset < RECORDS.length; offset++) {
      const record = await log.get(offset)
      if (record !== undefined) take(record)
    }
  } finally {
    await log.close()
  }
}

const READERS: Record<string, Reader> = {
  'Log.batches and records': (dir, take) => walk(Log.open(dir, { readOnly: true }), take),
  'Log.batches and a cursor': (dir, take) =>
    walk(Log.open(dir, { readOnly: true }), take, byCursor),
  'a writable Log': (dir, take) => walk(Log.open(dir), take),
  LogManager: (dir, take) => {
    const logs = LogManager.open(dirname(dir), { configOf: () => CONFIG })
    try {
      for (const { error } of logs.offline.values()) throw error
      for (const { log } of logs.logs.values()) for (const it of log.batches()) byRecords(it, take)
    } finally {
      logs.close()
    }
  },
  'read of openLog': (dir, take) => replay(dir, take, 'read'),
  'get of openLog': (dir, take) => replay(dir, take, 'get'),
  readRecords: async (dir, take) => {
    for await (const record of readRecords(dir)) take(record)
  },
  exportRecords: async (dir, take) => {
    const output = join(dirname(dir), 'out.json')
    await exportRecords(dir, { output })
    for (const record of JSON.parse(readFileSync(output, 'utf8')) as Parameters<Take>[0][])
      take(record)
  },
}

test.each(Object.entries(READERS))(
  '%s gives the right records or an error, whichever byte is damaged',
  async (reader, read) => {
    const row = Object.keys(READERS).indexOf(reader)
    const intact = closedLog()
    const logDir = temporaryDir()
    const dir = join(logDir, 'copy/t-0')
    const wrong: string[] = []
    let errorCount = 0
    for (const name of readdirSync(intact)) {
      const bytes = readFileSync(join(intact, name))
      for (const [position, byte] of bytes.entries()) {
        if (!isTaken(row + position, ONE_OF)) continue
        for (const mask of MASKS) {
          rmSync(dirname(dir), { recursive: true, force: true })
          cpSync(intact, dir, { recursive: true })
          writeFileSync(
            join(dir, name),
            Buffer.from(bytes).fill(byte ^ mask, position, position + 1),
          )
          const found: string[] = []
          let expected = RECORDS
          try {
            await read(dir, ({ offset, key, value }) => {
              found.push(`${offset} ${String(key)}=${String(value)}`)
            })
          } catch (error) {
            if (!(error instanceof KafkatsError)) throw error
            expected = RECORDS.slice(0, found.length)
            errorCount++
          }
          if (found.join() !== expected.join())
            wrong.push(`${name} ${position} ${mask}: ${found.join()}`)
        }
      }
    }
    expect(wrong).toEqual([])
    expect(errorCount).toBeGreaterThan(200 / ONE_OF)
  },
)
