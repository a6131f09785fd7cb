import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Info from '../../../src/commands/info.ts'
import Read from '../../../src/commands/read.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Topics from '../../../src/commands/topics.ts'
import Verify from '../../../src/commands/verify.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { setMeta } from '../../support/dirs/replicas.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const CLUSTER_ID = 'q1Sh-9_ISia_zwGINzRvyQ'
const metaOf = (logDir: string): string => join(logDir, 'meta.properties')
const asVersion0 = (logDir: string): void =>
  setMeta(logDir, { version: 0, 'node.id': null, 'broker.id': 1 })

/** The log directory of a broker with ZooKeeper that has some partitions of `keyed`. */
function brokerWith(id: number, ...partitions: number[]): string {
  const logDir = temporaryDir()
  for (const n of partitions)
    cpSync(join(FIXTURES, `broker-4.1.0/keyed-${n % 4}`), join(logDir, `keyed-${n}`), {
      recursive: true,
    })
  writeFileSync(metaOf(logDir), `version=0\nbroker.id=${id}\ncluster.id=${CLUSTER_ID}\n`)
  return logDir
}

describe('a directory of ZooKeeper', () => {
  it('has a verdict that warns of KRaft, with a command that keeps its ids', async () => {
    const text = await succeeds(Verify, brokerWith(1001, 0))
    expect(text).toContain('A broker with ZooKeeper can start')
    expect(text).toContain('would rename all partitions as strays')
    const words = shellWords(/"kafkats adopt (.*?)"/.exec(text)?.[1] ?? '')
    expect(
      await succeeds(Adopt, ...words.map((word) => (word === 'NEW' ? temporaryDir() : word))),
    ).toContain(`for Kafka 3.9 or later, with node.id=1001 and the cluster id ${CLUSTER_ID}`)
  })

  it('needs no meta.properties, and gets version 0 if ids are given', async () => {
    const logDir = copyFixture('releases/1.1.1')
    rmSync(metaOf(logDir))
    expect(await succeeds(Verify, logDir, '--fail-on=warning')).toContain(
      'A broker with ZooKeeper can start',
    )
    await succeeds(Reindex, logDir)
    expect((await runCommand(Reindex, [logDir, '--cluster-id', CLUSTER_ID])).stderr).toContain(
      '--into NEW --release-version 3.9',
    )
    expect(existsSync(metaOf(logDir))).toBe(false)
    await succeeds(Reindex, logDir, '--node-id=0')
    expect(readFileSync(metaOf(logDir), 'utf8')).toMatch(/\nbroker.id=0\nversion=0\n$/)
  })

  it('gets an emptied meta.properties back from its other disk', async () => {
    const [first, second] = [brokerWith(2, 0), brokerWith(2, 1)]
    writeFileSync(metaOf(second), '')
    expect((await runCommand(Verify, [first, second])).stdout).toContain(
      'fatal K10-meta-properties',
    )
    writeFileSync(join(second, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":-1}')
    expect(await succeeds(Verify, first, second)).toContain('K37-no-broker-id')
    await succeeds(Reindex, first, second)
    expect(readFileSync(metaOf(second), 'utf8')).toContain(
      `broker.id=2\nversion=0\ncluster.id=${CLUSTER_ID}`,
    )
  })

  it('is not called startable with a partition twice, even without topic ids', async () => {
    const text = await succeeds(
      Verify,
      copyFixture('releases/1.1.1'),
      copyFixture('releases/1.1.1'),
    )
    expect(text).toContain('Duplicate log directories')
    expect(text).not.toContain('can start')
  })
})

it('says what holds for each mode if no file tells which it is', async () => {
  const logDir = brokerWith(2, 0)
  rmSync(metaOf(logDir))
  writeFileSync(join(logDir, '.kafka_cleanshutdown'), '')
  expect(await succeeds(Verify, logDir)).toContain('No file tells whether')
  const argv = [logDir, '--node-id=2', '--cluster-id', CLUSTER_ID, '--dry-run']
  expect((await runCommand(Reindex, argv)).stdout).toContain(
    'remove it if the broker uses ZooKeeper',
  )
  writeFileSync(join(logDir, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":-1}')
  expect((await runCommand(Reindex, argv)).stdout).toContain('in version 0')
})

describe('a directory of KRaft', () => {
  it('is one with version 0 too, on each of its disks', async () => {
    const { first, second } = jbodNode()
    for (const logDir of [first, second]) asVersion0(logDir)
    rmSync(join(second, 'orders-1/partition.metadata'))
    for (const paths of [[first, second], [second]]) {
      const { stdout: text } = await runCommand(Verify, paths)
      expect(text).toContain('error K8-metadata-missing')
      expect(text).not.toContain('ZooKeeper')
      const info = await runCommand(Info, paths)
      expect(info.stdout).toContain('Damaged (1 error)')
      expect(info.stdout).not.toContain('2.4 to 3.9')
    }
  })

  it.each(['bootstrap.checkpoint', '.kafka_cleanshutdown'])(
    'needs meta.properties, also without %s',
    async (name) => {
      const { second } = jbodNode()
      for (const file of [metaOf(second), join(second, name)]) rmSync(file)
      expect((await runCommand(Verify, [second])).stdout).toContain('fatal K10-meta-properties')
    },
  )
})

describe('a gap in the partition numbers', () => {
  it('is noted by readers, and adopt says what it has guessed', async () => {
    const logDir = brokerWith(2, 0, 2)
    const note = 'at least keyed-1 is not here'
    for (const command of [Verify, Topics, Info])
      expect(await succeeds(command, logDir)).toContain(note)
    expect(await succeeds(Read, logDir, '--topic=keyed', '--count')).toContain(note)
    expect(await succeeds(Adopt, logDir, '--into', temporaryDir())).toContain('keyed (2 of 3)')
  })

  it('is not noted for a chosen partition, or if another broker fills it', async () => {
    const logDir = brokerWith(2, 0, 2)
    for (const more of ['--partition=2', brokerWith(3, 1)])
      expect(await succeeds(Read, logDir, more, '--topic=keyed', '--count')).not.toContain(
        'not here',
      )
  })

  it('is counted, however wide it is', async () => {
    expect(await succeeds(Topics, brokerWith(2, 2_000_000_000))).toContain(
      'keyed-7 and 1999999992 more',
    )
  })
})
