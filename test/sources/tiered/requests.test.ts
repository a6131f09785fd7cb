import { join } from 'node:path'
import { expect, it } from 'vitest'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part } from '../../support/part.ts'
import { MadeBucket } from '../../support/remote/made-bucket.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { readRecords, TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const MIB = 1024 * 1024
const buckets = temporaryDir()
const s3 = await startS3Server(buckets)

async function read(
  bucket: string,
  ...flags: readonly string[]
): Promise<{ lines: string[]; exitStatus: number; count: number; bytes: number }> {
  await s3.reset()
  const { stdout, exitStatus } = await runCommand(Read, [
    `s3://${bucket}`,
    '--s3-endpoint',
    s3.endpoint,
    '--template',
    '%o:%k ',
    ...flags,
  ])
  const requests = (await s3.reset()).filter(({ object }) => object !== undefined)
  const bytes = requests.reduce((sum, request) => sum + request.bytes, 0)
  return { lines: stdout.split(' ').slice(0, -1), exitStatus, count: requests.length, bytes }
}

const expected = (first: number, count: number, epochOf = (_: number): number => 0): string[] =>
  Array.from({ length: count }, (_, i) => `${first + i}:${epochOf(first + i)}`)

// The records lie on both sides of the end of a chunk.
const LAYOUTS = [
  { name: 'plain', isCompressed: false, valueBytes: 1000, batchCount: 1100, offset: 554_145 },
  { name: 'compressed', isCompressed: true, valueBytes: 1000, batchCount: 1100, offset: 554_145 },
  { name: 'large-batches', isCompressed: true, valueBytes: 50_000, batchCount: 22, offset: 11_075 },
]

it.each(part(LAYOUTS, 2))(
  'reads ten records of 1 GiB in 100 segments with 10 requests and 16 MiB: $name',
  async (made) => {
    const { name, batchCount, offset } = made
    const bucket = new MadeBucket(join(buckets, name), made)
    for (let n = 0; n < 100; n++) {
      bucket.upload({ baseOffset: n * batchCount * 10, batchCount, isHollow: n !== 50 })
    }
    const run = await read(
      name,
      '--offset',
      String(offset),
      '-n',
      '10',
      '--isolation',
      'read_committed',
    )
    expect(run.lines).toEqual(expected(offset, 10))
    expect(run.count).toBeLessThanOrEqual(10)
    expect(run.bytes).toBeLessThanOrEqual(16 * MIB)
  },
)

it('reads all of a partition in few, large requests, and nothing twice', async () => {
  const bucket = new MadeBucket(join(buckets, 'whole'), { valueBytes: 1000 })
  for (let n = 0; n < 3; n++) bucket.upload({ baseOffset: n * 11_000, batchCount: 1100 })
  const run = await read('whole')
  expect(run.lines.length).toBe(33_000)
  expect(run.count).toBeLessThanOrEqual(20)
  expect(run.bytes).toBeLessThan(33_000 * 1030)
})

it('goes on at the right offset when the names of the objects turn out to hide a dead branch', async () => {
  const bucket = new MadeBucket(join(buckets, 'hidden'), { valueBytes: 1 })
  const history = [
    [0, 0],
    [1, 2050],
  ] as const
  // In the order of their names, as a copy of the bucket would write them.
  for (let n = 0; n < 40; n++) {
    bucket.upload({ baseOffset: n * 100, batchCount: 10, ...(n > 21 && { history }) })
    if (n === 20) bucket.upload({ baseOffset: 2030, batchCount: 17, history })
  }
  const run = await read('hidden', '--offset', '1905', '-n', '400')
  expect(run.lines).toEqual(expected(1905, 400, (offset) => (offset < 2050 ? 0 : 1)))
  expect((await read('hidden', '--offset', '2150', '-n', '1')).lines).toEqual(['2150:1'])
})

it('names a gap that the names of the objects do not show', async () => {
  const bucket = new MadeBucket(join(buckets, 'gap'), { valueBytes: 1 })
  for (let n = 0; n < 40; n++) if (n !== 20) bucket.upload({ baseOffset: n * 100, batchCount: 10 })
  expect(await read('gap', '--offset', '1890', '-n', '200')).toMatchObject({
    lines: expected(1890, 110),
    exitStatus: 3,
  })
})

it('asks for one segment only where the log directory has the metadata', async () => {
  const set = new TieredSet('aiven-zstd')
  const server = await startS3Server(set.parent)
  const remote = ['--remote', 's3://aiven-zstd/bucket', '--s3-endpoint', server.endpoint]
  const segmentsAsked = async (): Promise<Set<string | undefined>> =>
    new Set((await server.reset()).flatMap(({ object }) => object?.replace(/\.[a-z-]+$/, '') ?? []))
  const run = await readRecords(
    set.path('broker-1/orders-0'),
    ...remote,
    '--offset',
    '300',
    '-n',
    '10',
  )
  expect(run.records).toEqual(set.truth('orders-0').slice(300, 310))
  expect((await segmentsAsked()).size).toBe(1)
  const time = new Date(run.records[0]?.timestamp ?? 0).toISOString()
  await runCommand(Offsets, [set.path('broker-1/orders-0'), ...remote, '--timestamp', time])
  expect((await segmentsAsked()).size).toBe(1)
})
