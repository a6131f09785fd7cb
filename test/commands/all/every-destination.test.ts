import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Groups from '../../../src/commands/groups.ts'
import Import from '../../../src/commands/import.ts'
import Restore from '../../../src/commands/restore.ts'
import { readMetadataImage } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import { LogManager } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { partOfRow } from '../../support/part.ts'
import { newStateDirectory, newTarget, offsetsIn } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { expireOffsets } from '../../support/whole-steps.ts'

const DAY_MS = 86_400_000
const EARLIER = { key: 'earlier', value: '0' }
const DESTINATIONS = ['new', 'empty', 'used', 'empty-compacted', 'used-compacted']

const writesOf = (writer: string) =>
  DESTINATIONS.flatMap((destination) =>
    ['old', 'recent'].flatMap((age) =>
      ['keyed', 'keyless'].map((keys) => ({
        ...{ writer, destination, topic: [writer, destination, age, keys].join('.') },
        isOld: age === 'old',
        isKeyed: keys === 'keyed',
        isUsed: destination.startsWith('used'),
        isCompacted: destination.endsWith('compacted'),
      })),
    ),
  )
type Write = ReturnType<typeof writesOf>[number]

/** These commands share their checks of a destination, so each takes a third of the cases. */
const APPENDS = ['append', 'import', 'copy'].flatMap((writer, row) =>
  partOfRow(row, writesOf(writer), 3),
)

function isRefused(write: Write, isCluster: boolean): boolean {
  const { writer, destination, isOld, isKeyed, isUsed, isCompacted } = write
  if (isCompacted && !isKeyed) return true
  if (writer === 'adopt' || writer === 'restore') return isUsed
  // Old records may follow a recent one, because a broker deletes segments in order.
  return isCluster ? isOld && destination === 'empty' : destination === 'new'
}

/** The one exception: an append to a directory does not judge the age of its records, so they expire as a producer's do. */
function expires({ writer, destination, isOld }: Write, isCluster: boolean): boolean {
  return !isCluster && writer !== 'adopt' && isOld && destination === 'empty'
}

/** The same records as a file and as a partition. */
async function inputOf({ topic, isOld, isKeyed }: Write) {
  const directory = temporaryDir()
  const timestamp = Date.now() - (isOld ? 30 : 1) * DAY_MS
  const rows = ['a', 'b', 'a'].map((key, i) => ({
    ...{ key: isKeyed ? key : null, value: String(i + 1), timestamp },
  }))
  const [file, dir] = [join(directory, 'rows.ndjson'), join(directory, `${topic}-0`)]
  writeFileSync(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(''))
  await succeeds(Append, dir, file, '--input', 'ndjson')
  return { file, dir }
}

/** @param to the flags of a cluster, or a log directory */
async function run(write: Write, to: readonly string[]) {
  const { file, dir } = await inputOf(write)
  const [isCluster, topic] = [to.length > 1, ['--topic', write.topic]]
  const target = [...to, ...topic, ...(isCluster ? [] : ['--partitions', '1'])]
  if (write.writer === 'append') return runCommand(Append, [...target, file, '--input', 'ndjson'])
  if (write.writer === 'import') return runCommand(Import, [...target, file])
  if (write.writer === 'copy') return runCommand(Copy, [dir, ...target])
  return isCluster ? runCommand(Restore, [dir, ...to]) : runCommand(Adopt, [dir, '--into', ...to])
}

/** Starts a broker, and lets it run retention, compaction and the expiry of offsets. */
async function afterChecks(dir: string) {
  const target = await newTarget({ dir })
  const { logs, services } = target.broker
  if (!(logs instanceof LogManager)) return expect.unreachable()
  await target.offsets()
  for (const { log } of logs.logs.values()) if (log.logEndOffset > 0n) log.roll()
  await runInBackground(logs.deleteOldSegmentsInSteps())
  await runInBackground(logs.cleanDirtyInSteps())
  expireOffsets(services.groups)
  return target
}

test.each([
  ['a cluster', 'restore'],
  ['a log directory', 'adopt'],
])('what a command writes to %s stays, or it refuses and changes nothing', async (_, last) => {
  newStateDirectory()
  const [dir, writes, isCluster] = [
    temporaryDir(),
    [...APPENDS, ...writesOf(last)],
    last === 'restore',
  ]
  const topics = Object.fromEntries(
    writes
      .filter(({ destination }) => destination !== 'new')
      .map(({ topic, isCompacted }) => [
        topic,
        { config: { 'cleanup.policy': isCompacted ? 'compact' : 'delete' } },
      ]),
  )
  const first = await newTarget({ dir, topics })
  for (const { topic, isUsed } of writes) if (isUsed) await first.broker.seed(topic, [EARLIER])
  const before = new Map(first.broker.services.metadata.image.topicConfigs)
  if (!isCluster) await first.broker.close()
  for (const write of writes) {
    const { exitStatus, output } = await run(write, isCluster ? first.flags : [dir])
    expect(exitStatus !== 0, `${write.topic}: ${output}`).toBe(isRefused(write, isCluster))
  }
  await first.broker.close()

  const target = await afterChecks(dir)
  const after = readMetadataImage(dir)?.topicConfigs
  for (const write of writes) {
    const { topic, isKeyed, isUsed, isCompacted } = write
    const hasRefused = isRefused(write, isCluster)
    if (hasRefused) expect(after?.get(topic), topic).toEqual(before.get(topic))
    const written = isCompacted && isKeyed ? ['2', '3'] : ['1', '2', '3']
    expect(await target.values(topic), topic).toEqual([
      ...(isUsed ? [EARLIER.value] : []),
      ...(hasRefused || expires(write, isCluster) ? [] : written),
    ])
  }
  expect(target.broker.losses).toEqual([])
})

test.each(['adopt', 'reset'])('the offsets of an old directory stay after %s', async (how) => {
  const source = copyFixture('broker-4.1.0')
  const positionsIn = async (...where: string[]) =>
    (await offsetsIn(...where)).map(({ groupId, topic, partition, offset }) =>
      [groupId, topic, partition, offset].join(),
    )
  const before = await positionsIn(source)
  const dir = join(temporaryDir(), 'data')
  const reset = ['--reset-offsets', '--all-groups', '--all-topics', '--to-current', '--execute']
  if (how === 'adopt') await succeeds(Adopt, source, '--into', dir)
  else await succeeds(Groups, source, ...reset)
  const target = await newTarget(how === 'adopt' ? { dir } : { dir: source, acceptLoss: true })
  await positionsIn(...target.flags)
  expireOffsets(target.broker.services.groups)
  expect(before).toHaveLength(7)
  expect(await positionsIn(...target.flags)).toEqual(before)
})

test('adopt reports the retention that it turns off, and spares the other partitions', async () => {
  const dir = temporaryDir()
  const config = { 'retention.ms': '60000' }
  const { broker } = await newTarget({ dir, topics: { keyed: { partitions: 4, config } } })
  await broker.seed('keyed', [{ ...EARLIER, partition: 3 }])
  await broker.close()
  const adopt = (partition: number, ...flags: string[]) =>
    runCommand(Adopt, [join(FIXTURES, `broker-4.1.0/keyed-${partition}`), '--into', dir, ...flags])
  expect((await adopt(0, '--config', 'retention.ms=5')).exitStatus).toBe(2)
  expect(
    JSON.parse((await adopt(0, '--config', 'retention.ms=60000', '--json')).stdout),
  ).toMatchObject({
    topics: [{ config }],
  })
  expect(JSON.parse((await adopt(1, '--json')).stdout)).toMatchObject({
    topics: [{ config: { 'retention.ms': '-1' }, retention: config }],
  })
})
