import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import {
  exportToFile,
  type ExportFileOptions,
  type ExportResult,
} from '../../../src/operations/export/run.ts'
import { NO_LOG, OutputPath } from '../../../src/formats/output/output-path.ts'
import { Inputs } from '../../../src/sources/locate/destinations/inputs.ts'
import { partitionSourcesOf } from '../../../src/read/partition-source.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { sourceAt } from '../../support/dirs/on-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const DIR = join(FIXTURES, 'broker-4.1.0/orders-none-0')

async function exported(
  path: string,
  options: Partial<ExportFileOptions> & Pick<ExportFileOptions, 'format'>,
): Promise<{ readonly result: ExportResult; readonly notes: readonly string[] }> {
  const notes: string[] = []
  const result = await exportToFile(partitionSourcesOf(sourceAt([DIR])), {
    output: new OutputPath(path, new Inputs([DIR]), NO_LOG),
    encodings: { key: 'utf8', value: 'utf8' },
    parquet: { key: 'bytes', value: 'bytes', codec: 'snappy' },
    resume: false,
    force: false,
    selection: {},
    isLabelled: false,
    maxRecords: Infinity,
    maxTotal: Infinity,
    skipDamaged: false,
    onNote: (text) => {
      notes.push(text)
    },
    yieldToEventLoop: () => undefined,
    ...options,
  })
  return { result, notes }
}

describe.each(['csv', 'ndjson'] as const)('an export to %s that is interrupted', (format) => {
  it('keeps FILE.partial, reports it, and can be resumed', async () => {
    const file = join(temporaryDir(), `out.${format}`)
    const stop = new AbortController()
    const onProgress = (): void => {
      stop.abort()
    }
    const { result, notes } = await exported(file, { format, onProgress, signal: stop.signal })
    expect(result).toMatchObject({ interrupted: true })
    expect(result.records).toBeGreaterThan(0)
    expect(existsSync(file)).toBe(false)
    expect(notes).toEqual([
      `${file}.partial holds what was exported; --resume continues after its last record, --force starts again`,
    ])
    const rest = await exported(file, { format, resume: true })
    expect(rest.notes).toEqual([])
    expect(existsSync(`${file}.partial`)).toBe(false)
    const whole = join(temporaryDir(), `whole.${format}`)
    const { result: all } = await exported(whole, { format })
    expect(readFileSync(file)).toEqual(readFileSync(whole))
    expect(result.records + rest.result.records).toBe(all.records)
  })
})

it('an export to .gz that is interrupted does not suggest --resume', async () => {
  const file = join(temporaryDir(), 'out.csv.gz')
  const stop = new AbortController()
  const onProgress = (): void => stop.abort()
  const { notes } = await exported(file, { format: 'csv', onProgress, signal: stop.signal })
  expect(notes).toEqual([`${file}.partial holds what was exported; --force starts again`])
})

it('an export to Parquet that is interrupted leaves nothing', async () => {
  const file = join(temporaryDir(), 'out.parquet')
  const { result, notes } = await exported(file, { format: 'parquet', signal: AbortSignal.abort() })
  expect(result).toMatchObject({ interrupted: true })
  expect(notes).toEqual([])
  expect([existsSync(file), existsSync(`${file}.partial`)]).toEqual([false, false])
})

it('progress counts the bytes of all batches', async () => {
  const done: number[] = []
  const file = join(temporaryDir(), 'out.ndjson')
  await exported(file, { format: 'ndjson', onProgress: (bytes) => done.push(bytes) })
  expect(done).toEqual([...done].sort((a, b) => a - b))
  expect(done.at(-1)).toBe(partitionSourcesOf(sourceAt([DIR]))[0]?.sizeInBytes)
})
