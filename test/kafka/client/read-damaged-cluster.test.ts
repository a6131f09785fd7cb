import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand, type CommandRun } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** The base offset of a batch of 25 records, in the middle of the second of three segments. */
const WRONG = 1350n
const RECORDS = 2000
/** No checksum covers a base offset. */
const OFFSETS = {
  'far-above': WRONG ^ (1n << 28n),
  'above-later-ones': WRONG + 300n,
  'above-the-next': WRONG + 5n,
  'below-the-last': WRONG - 5n,
  'far-below': 7n,
  'below-zero': WRONG - 2n ** 63n,
} as const
let broker: Broker

/** A topic for each wrong offset. */
beforeAll(async () => {
  const dir = temporaryDir()
  for (const [topic, offset] of Object.entries(OFFSETS)) {
    const directory = join(dir, `${topic}-0`)
    cpSync(join(FIXTURES, 'broker-4.1.0/orders-zstd-0'), directory, { recursive: true })
    rmSync(join(directory, 'partition.metadata'))
    const path = join(directory, '00000000000000000900.log')
    const log = readFileSync(path)
    const batch = [...batchesIn(log)].find(({ baseOffset }) => baseOffset === WRONG)
    log.writeBigInt64BE(offset, batch?.place.position)
    writeFileSync(path, log)
  }
  broker = await startBroker({ dir, port: 0, readOnly: true })
})
afterAll(() => broker.close())

function run(
  command: typeof Read | typeof Export,
  topic: keyof typeof OFFSETS,
  ...argv: string[]
): Promise<CommandRun> {
  const address = `127.0.0.1:${broker.address.port}`
  return runCommand(command, ['--bootstrap-server', address, '--topic', topic, ...argv])
}

it.each(Object.keys(OFFSETS) as (keyof typeof OFFSETS)[])(
  'reading a topic ends with status 3 at a batch with a wrong offset: %s',
  async (topic) => {
    const { exitStatus, stdout, stderr } = await run(Read, topic, '--template', '%o\\n')
    expect(exitStatus).toBe(3)
    expect(stderr).toContain(`${topic}-0`)
    expect(stdout).toBe(Array.from({ length: Number(WRONG) }, (_, i) => `${i}\n`).join(''))
  },
)

it('and so does an export', async () => {
  expect((await run(Export, 'far-above')).exitStatus).toBe(3)
})

it('--skip-damaged has the records after it', async () => {
  const { exitStatus, stdout } = await run(Read, 'far-above', '--skip-damaged', '--count')
  expect([exitStatus, stdout]).toEqual([3, `${RECORDS - 25}\n`])
})

it('a range that ends before it is read with status 0', async () => {
  const { exitStatus, stdout } = await run(Read, 'far-above', '--until-offset', '1350', '--count')
  expect([exitStatus, stdout]).toEqual([0, '1350\n'])
})
