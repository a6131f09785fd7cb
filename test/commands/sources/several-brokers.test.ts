import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { exportRecords, topics, verify } from '../../../src/operations/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { copyAsBroker, setMeta } from '../../support/dirs/replicas.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { logDirWith, runLine } from '../../support/readers.ts'
import { TieredSet } from '../../support/remote/tiered-fixtures.ts'

const OTHER_ID = 'ckmGzLGRTFqDZNZ2RXHV2A'
const model = logDirWith(temporaryDir(), ['keyed-0', 'keyed-1', '__consumer_offsets-0'])

function cluster(): string {
  const top = temporaryDir()
  for (const id of [1, 2, 3]) copyAsBroker(model, join(top, `b${id}`), id)
  return top
}

async function fatalIn(...paths: string[]): Promise<string> {
  const { findings } = await verify(paths)
  return findings.flatMap(({ severity, message }) => (severity === 'fatal' ? message : [])).join()
}

describe('the brokers of a real Kafka with tiered storage', () => {
  const set = new TieredSet('aiven-cluster')

  it.each([
    [false, 615],
    [true, 1230],
  ])('are exported with allReplicas: %s', async (allReplicas, count) => {
    const output = join(temporaryDir(), 'out.ndjson')
    await exportRecords(set.path('.'), {
      topic: 'overlap',
      remote: set.bucket,
      output,
      allReplicas,
    })
    expect(readFileSync(output, 'utf8').trim().split('\n')).toHaveLength(count)
  })

  it('are intact', async () => {
    const { stdout, exitStatus } = await runLine(`verify '${set.path('.')}'`)
    expect(stdout).toContain('Each of these 3 nodes can start')
    expect(exitStatus).toBe(0)
  })
})

describe('verify', () => {
  it.each([
    [{ 'node.id': 7 }, 'node.id 7 differs'],
    [{ 'node.id': 7, 'directory.id': OTHER_ID }, 'node.id 7 differs'],
    [{ 'cluster.id': OTHER_ID }, `cluster.id ${OTHER_ID} differs`],
  ])("finds a disk with %j among a node's", async (changes, message) => {
    const { first, second } = jbodNode()
    const other = copyAsBroker(first, temporaryDir(), 2)
    expect(await fatalIn(first, second, other)).toBe('')
    setMeta(second, changes)
    expect(await fatalIn(first, second)).toContain(message)
    expect(await fatalIn(other, first, second)).toContain(message)
  })

  it('takes two directories without a node id for two nodes', async () => {
    const top = cluster()
    for (const id of [4, 5])
      rmSync(join(copyAsBroker(model, join(top, `b${id}`), id), 'meta.properties'))
    const { findings } = await verify(top)
    expect(findings.filter(({ severity }) => severity === 'fatal')).toMatchObject(
      ['b4', 'b5'].map((name) => ({
        code: 'K10-meta-properties',
        file: join(top, name, 'meta.properties'),
      })),
    )
  })

  it.each([undefined, 'keyed'])('compares topic ids only within a node (%s)', async (topic) => {
    const top = cluster()
    for (const name of ['keyed-0', 'keyed-1'])
      writeFileSync(
        join(top, 'b3', name, 'partition.metadata'),
        `version: 0\ntopic_id: ${OTHER_ID}`,
      )
    expect(await verify(top, { topic })).toMatchObject({ ok: true })
  })
})

it.each(['offsets', 'epochs', 'segments', 'stats'])('%s names replicas', async (command) => {
  const top = cluster()
  const line = `${command} '${top}/b1/keyed-0' '${top}/b2/keyed-0'`
  expect((await runLine(line)).stdout).toMatch(/^(==> )?b2\/keyed-0/m)
  expect(JSON.parse((await runLine(`${line} --json`)).stdout)).toMatchObject([
    { partition: 'keyed-0', directory: `${top}/b1/keyed-0` },
    { partition: 'keyed-0', directory: `${top}/b2/keyed-0` },
  ])
})

it("adopt takes the number of partitions from a controller's metadata", async () => {
  const top = cluster()
  for (const dir of ['b1/keyed-0', 'b1/keyed-1', 'b2/keyed-1', 'b3'])
    rmSync(join(top, dir), { recursive: true })
  const logDir = temporaryDir()
  await runLine(`adopt '${top}' --into '${logDir}' --accept-loss`)
  expect(await topics(logDir)).toMatchObject([{ partitionsOfCluster: 2 }])
})

it('adopt takes an intact replica in the place of its damaged equal', async () => {
  const top = temporaryDir()
  copyAsBroker(logDirWith(join(top, 'b1'), ['payments-0']), join(top, 'b2'), 2)
  const log = join(top, 'b1/payments-0', logFileName(0n))
  writeFileSync(log, readFileSync(log).fill(1, 70, 74))
  const logDir = temporaryDir()
  expect((await runLine(`adopt '${top}' --into '${logDir}'`)).stderr).toContain('in its place')
  expect(await verify(logDir)).toMatchObject({ ok: true })
})

it('offsets are not reset in one replica alone', async () => {
  const top = cluster()
  const before = dirState(top)
  const { stderr } = await runLine(
    `groups '${top}' --reset-offsets --group g --topic keyed --to-earliest --execute`,
  )
  expect(stderr).toContain('one node')
  expect(dirState(top)).toEqual(before)
})

it.each(['export --topic payments --force -o', 'adopt --into'])(
  '%s reports damage in the chosen replica, and succeeds after the repair that it names',
  async (command) => {
    const top = temporaryDir()
    const logDir = logDirWith(join(top, 'b1'), ['payments-0'])
    copyAsBroker(logDir, join(top, 'b2'), 2)
    const log = join(logDir, 'payments-0', logFileName(0n))
    writeFileSync(log, readFileSync(log).fill(1, 70, 74))
    const other = join(top, 'b2/payments-0', logFileName(20n))
    writeFileSync(other, readFileSync(other).fill(1, 1000, 1004))
    const line = `${command} '${join(temporaryDir(), 'out.ndjson')}' '${top}'`
    const { stderr, exitStatus } = await runLine(line)
    expect(exitStatus).toBe(3)
    const [, repair = ''] = /"kafkats (recover [^"]+)"\s+repairs it/.exec(stderr) ?? []
    expect(await runLine(repair)).toMatchObject({ exitStatus: 0 })
    expect(await runLine(line)).toMatchObject({ exitStatus: 0 })
  },
)
