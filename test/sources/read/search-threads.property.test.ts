import { join } from 'node:path'
import fc from 'fast-check'
import { build } from 'esbuild'
import { symlinkSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { afterAll, expect, test } from 'vitest'
import { parseCondition } from '../../../src/sources/read/condition-syntax.ts'
import { NO_FILTER, RecordFilter, type FilterOptions } from '../../../src/sources/read/filter.ts'
import { sourcesOf, type SourceSelection } from '../../../src/sources/read/record-source.ts'
import { hintedSource } from '../../../src/sources/read/hinted-source.ts'
import type { SearchCriteria } from '../../../src/sources/read/search-chunk.ts'
import { SearchThreads } from '../../../src/sources/read/search-threads.ts'
import { ChunkBoard, planChunks } from '../../../src/sources/parallel/chunks.ts'
import { DAMAGES, FIXTURES, PARTITIONS } from '../../support/fixtures.ts'
import { sourceAt } from '../../support/folders/on-disk.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

const FOLDERS = [...PARTITIONS.map(({ folder }) => folder), ...DAMAGES.map(({ before }) => before)]
const FILTERS: readonly Partial<FilterOptions>[] = [
  { keys: [Buffer.from('customer-3')] },
  { keys: [Buffer.from('user-7')] },
  { keyPattern: /9$/ },
  { valuePattern: /nowhere/ },
  { valuePattern: /1/, tombstones: false },
  { tombstones: true },
  { headers: [{ name: Buffer.from('trace-id'), value: undefined }] },
  { producerId: 9n },
  { transactional: true },
  { conditions: [parseCondition('id > 3')] },
  { conditions: [parseCondition('id > qty OR $ = 1')] },
  { conditions: [parseCondition('qty < 0 OR nowhere = 1')] },
]

/** A thread that does nothing: the walk does all chunks itself. */
const idle = new URL('data:text/javascript,')

/** Every selected record, and what is reported between them. */
async function found(
  folder: string,
  selection: SourceSelection,
  threads?: SearchThreads,
): Promise<readonly string[]> {
  const lines: string[] = []
  const [source] = sourcesOf(sourceAt([folder]), threads)
  const pass = await source?.open(selection)
  try {
    for (let event = await pass?.next(); event !== undefined; event = await pass?.next()) {
      if (event.kind === 'damage' || event.kind === 'tail') lines.push(event.error.message)
      if (event.kind === 'skipped') lines.push(`${event.file} ${event.position} ${event.bytes}`)
      if (event.kind === 'tail') break
      if (event.kind !== 'batch') continue
      for (const { offset, key } of event.records()) lines.push(`${offset} ${key?.toString()}`)
    }
  } finally {
    pass?.close()
  }
  selection.filter?.noteFindings((text) => lines.push(text))
  return lines
}

const searches: SearchThreads[] = []
afterAll(() => Promise.all(searches.map((threads) => threads.close())))

test('a search ahead finds the same records, damage and notes as a walk', async () => {
  const chunkSizes = [4096, 20_000]
  const byChunk = chunkSizes.map((chunkBytes) => {
    const options = { totalBytes: () => 1, fromBytes: 0, threads: 2, chunkBytes, workerEntry: idle }
    return new SearchThreads(options)
  })
  searches.push(...byChunk)
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom(...FOLDERS),
      fc.constantFrom(...FILTERS),
      fc.constantFrom(...byChunk),
      fc.record({
        isolation: fc.constantFrom('read_uncommitted', 'read_committed'),
        control: fc.boolean(),
        endOffset: fc.option(fc.bigInt(0n, 2000n), { nil: undefined }),
      }),
      async (folder, filter, threads, selection) => {
        const all = () => ({ ...selection, filter: new RecordFilter({ ...NO_FILTER, ...filter }) })
        expect(await found(folder, all(), threads)).toEqual(await found(folder, all()))
      },
    ),
    { numRuns: 30 },
  )
})

test('a search ahead leaves the first batch to the hint at a decoder', async () => {
  const threads = new SearchThreads({
    totalBytes: () => 1,
    fromBytes: 0,
    threads: 2,
    workerEntry: idle,
  })
  searches.push(threads)
  const filter = new RecordFilter({ ...NO_FILTER, keys: [Buffer.from('nobody')] })
  for (const source of sourcesOf(
    sourceAt([join(FIXTURES, 'broker-4.1.0/orders-none-0')]),
    threads,
  )) {
    const pass = await hintedSource(source, { filter }, ({ offset }) => `has ${offset}`).open({
      filter,
    })
    while ((await pass.next()) !== undefined);
    pass.close()
  }
  expect(filter.outcome.hint).toBe('no record matches, but orders-none has 0')
})

test('a thread finds the ranges that hold no selected record', async () => {
  const folder = temporaryFolder()
  symlinkSync(join(FIXTURES, '../node_modules'), join(folder, 'node_modules'))
  const outfile = join(folder, 'worker.mjs')
  await build({
    entryPoints: [join(FIXTURES, '../src/sources/read/search-worker.ts')],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
  })
  const path = join(FIXTURES, 'broker-4.1.0/orders-none-0/00000000000000000000.log')
  const plan = planChunks([{ path, baseOffset: 0n, size: 65_000 }], {
    deep: false,
    chunkBytes: 16_384,
  })
  const filter = new RecordFilter({ ...NO_FILTER, keys: [Buffer.from('nobody')] }).message
  const criteria: SearchCriteria = {
    filter,
    control: false,
    maxDecompressedBytes: undefined,
    endOffset: 10_000n,
  }
  const worker = new Worker(pathToFileURL(outfile))
  try {
    worker.postMessage({ plan, criteria })
    const board = new ChunkBoard(plan)
    board.waitFor(3, 60_000)
    expect(board.outcome(0)?.bytes.length).toBe(32)
  } finally {
    await worker.terminate()
  }
})
