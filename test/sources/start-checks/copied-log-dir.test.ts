import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Reindex from '../../../src/commands/reindex.ts'
import { startBroker } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'
import { writable } from '../../support/dirs/writable.ts'

const LOG_STARTS = 'log-start-offset-checkpoint'
const SNAPSHOT = '__cluster_metadata-0/00000000000000000270-0000000001.checkpoint'

/** What a broker of Kafka 4.3.1 left, before it was copied badly. */
let logDir: string
beforeEach(() => {
  const dir = temporaryDir()
  execFileSync('tar', ['-xzf', join(FIXTURES, 'versions/4.3.1.tar.gz'), '-C', dir])
  logDir = join(dir, '4.3.1/clean')
})

async function start(acceptLoss = false): Promise<readonly string[]> {
  await using broker = await startBroker({
    dir: logDir,
    acceptLoss,
    brokerConfig: { 'log.retention.ms': '-1' },
  })
  return broker.losses
}

it('a partition of which the files are missing has lost its records, as one checkpoint tells', async () => {
  for (const name of ['.kafka_cleanshutdown', 'recovery-point-offset-checkpoint']) {
    rmSync(join(logDir, name))
  }
  for (const name of readdirSync(join(logDir, 't-zstd-0'))) {
    if (/^\d/.test(name)) rmSync(join(logDir, 't-zstd-0', name))
  }
  const errors = verified([logDir]).findings.filter(({ severity }) => severity === 'error')
  expect(errors.map(({ message }) => message)).toEqual([
    'offsets 0 to 399 are lost: the log had reached them when it was closed or flushed',
  ])
  await expect(start()).rejects.toThrow('offsets 0 to 399 are lost')
  expect((await start(true)).join()).toContain('offsets 0 to 399 are lost')
})

it('offsets that are missing between two segments are a lost segment, unless the topic is compacted', () => {
  for (const suffix of ['log', 'index', 'timeindex', 'snapshot']) {
    rmSync(join(logDir, 't-none-0', `00000000000000000142.${suffix}`))
  }
  const errors = verified([logDir]).findings.filter(({ severity }) => severity === 'error')
  expect(errors.map(({ code, message }) => `${code}: ${message}`)).toEqual([
    'N8-segment-missing: offsets 142 to 282 are lost: no segment has them, and the topic is not compacted',
  ])
})

it('a log start that cannot be read keeps a broker from bringing deleted records back', async () => {
  const path = join(logDir, LOG_STARTS)
  writeFileSync(path, readFileSync(path, 'utf8').replace('\n1\n', '\n2\n'))
  const before = dirState(logDir)
  await expect(start()).rejects.toThrow(/records that were deleted would come back/)
  expect(dirState(logDir)).toEqual(before)
  expect((await runCommand(Reindex, [logDir])).exitStatus).toBe(0)
  await start()
  expect((await runCommand(Offsets, [join(logDir, 't-del-0'), '--json'])).stdout).toContain('157')
})

it('a log is not emptied because of a log start beyond its end', async () => {
  writeFileSync(join(logDir, LOG_STARTS), '0\n1\nt-none 0 5000\n')
  const before = dirState(logDir)
  await expect(start()).rejects.toThrow(/t-none-0 would be emptied: it ends at offset 400/)
  expect(dirState(logDir)).toEqual(before)
})

it('a damaged snapshot of the metadata is moved away if the log has all of it', async () => {
  const path = join(logDir, SNAPSHOT)
  writeFileSync(writable(path), '')
  const fatal = verified([logDir]).findings.filter(({ severity }) => severity === 'fatal')
  expect(fatal.map(({ code, hint }) => [code, hint])).toEqual([
    [
      'K20-metadata-snapshot',
      'move the snapshot out of the directory, because the log has the same records',
    ],
  ])
  renameSync(path, join(temporaryDir(), 'snapshot'))
  expect(await start()).toEqual([])
})

it('reindex writes the meta.properties of a root of which only the partitions were copied', async () => {
  for (const entry of readdirSync(logDir, { withFileTypes: true })) {
    if (entry.isFile()) rmSync(join(logDir, entry.name))
  }
  expect((await runCommand(Reindex, [logDir])).exitStatus).toBe(0)
  expect(existsSync(join(logDir, 'meta.properties'))).toBe(true)
  expect((await start()).filter((line) => line.includes('was renamed to'))).toEqual([])
})

it('reindex refuses a node id that a whole meta.properties contradicts', async () => {
  const { exitStatus, stderr } = await runCommand(Reindex, [logDir, '--node-id', '7'])
  expect(exitStatus).toBe(2)
  expect(stderr).toContain('--node-id 7')
})

it('adopt says which partitions of a root it leaves out', async () => {
  renameSync(join(logDir, 't-none-0'), join(logDir, `t-none-0.${'0'.repeat(32)}-stray`))
  const { stderr } = await runCommand(Adopt, [logDir, '--into', join(temporaryDir(), 'new')])
  expect(stderr).toContain('1 directory that a broker has renamed as stray')
})
