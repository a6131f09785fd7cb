import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { levelOfRelease } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { GroupRefusal } from '../../../src/server/groups/consumer/refusal.ts'
import type { GroupEvent } from '../../../src/server/groups/log.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jarPath, JUDGE, JUDGE_VERSION } from '../../support/kafka/oracle.ts'
import { assignmentOf, classicPair, JOINING, TOPIC } from '../../support/server/classic-pair.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import {
  ANY_COMMIT,
  leaveBehind,
  shareGroupRecords,
  STREAMS_GROUP,
} from '../../support/server/other-groups.ts'
import { expireOffsets } from '../../support/whole-steps.ts'

type Choose = <Item>(...items: Item[]) => Item

const SHARES = [[], [0], [0, 1], [2, 3]]
const SUBSCRIPTION = '00000000000100046f726465ffffffff'
const MALFORMED = ['', 'ffff', '00007fffffff', '0000000000010009', '00000000000000000009']

/** One request, or a lapse of time. @param epochs of all who were ever members */
function act(groups: GroupHarness, epochs: Map<string, number>, choose: Choose): void {
  const { coordinator } = groups
  const memberId = choose('a', 'b', ...[...epochs.keys()].slice(-4))
  const instanceId = choose(null, null, 'i', 'j')
  const beat = (epoch: number, options: object): unknown =>
    epochs.set(memberId, groups.heartbeat('g', memberId, epoch, options).memberEpoch)
  const joinAndSync = (hex: string): void => {
    const protocols = [{ name: 'range', metadata: Buffer.from(hex, 'hex') }]
    const joined = groups.join('g', {
      memberId: choose('', memberId),
      groupInstanceId: instanceId,
      protocols,
    })
    if (joined?.error !== 'NONE') return
    epochs.set(joined.memberId, joined.generation)
    const assignments = new Map(
      joined.members.map((each) => [each.memberId, assignmentOf(choose(...SHARES))]),
    )
    coordinator.sync('g', { ...joined, groupInstanceId: null, assignments }, () => undefined)
  }
  choose<() => unknown>(
    () => beat(0, { ...JOINING, instanceId, serverAssignor: choose(null, 'range') }),
    () => beat(epochs.get(memberId) ?? 1, { topicPartitions: choose(null, []) }),
    () => beat(choose(-1, -2), { instanceId }),
    () => joinAndSync(choose(SUBSCRIPTION, SUBSCRIPTION, choose(...MALFORMED))),
    () => coordinator.leave('g', [{ memberId, groupInstanceId: null }]),
    () => groups.clock.advance(choose(500, 5000, 50_000)),
    () => runToCompletion(coordinator.commitOffsets(ANY_COMMIT)),
    choose<() => unknown>(
      () => groups.restart(),
      () => expireOffsets(coordinator),
      () => runToCompletion(coordinator.delete('g')),
    ),
  )()
}

/** The log of a history as GroupReplays reads it: whole, compacted, and without tombstones. */
function logsOf(choices: Iterator<number, number>): string[] {
  const choose: Choose = (...items) => items[choices.next().value % items.length] as never
  const groups = new GroupHarness()
  groups.setMetadataLevel(levelOfRelease(JUDGE_VERSION))
  groups.createTopic(TOPIC, randomUuid(), 4)
  const epochs = new Map<string, number>()
  choose<() => unknown>(
    () => undefined,
    () =>
      classicPair(groups, [choose(...SHARES), choose(...SHARES)]).map((id) => epochs.set(id, 2)),
    () => leaveBehind(groups, choose(shareGroupRecords('g', choose(0, 2)), STREAMS_GROUP)),
  )()
  for (let left = choose(5, 20, 70); left > 0; left--) {
    try {
      act(groups, epochs, choose)
    } catch (error) {
      if (!(error instanceof GroupRefusal)) throw error
    }
  }
  const records: string[][] = []
  const onEvent = (event: GroupEvent): void => {
    if (event.kind !== 'record') return
    records.push([event.raw.key, event.raw.value].flatMap((bytes) => bytes?.toString('hex') ?? []))
  }
  const log = groups.groupLog()
  log.reader(log.partitionFor('g'), onEvent, (error) => groups.failures.push(error)).read(Infinity)
  groups.close()
  expect(groups.failures).toEqual([])
  const compacted = records.filter(
    ([key], i) => records.findLastIndex(([each]) => each === key) === i,
  )
  return [records, compacted, compacted.filter(({ length }) => length > 1)].map((each) =>
    each.map((record) => record.join(':')).join(' '),
  )
}

it('the group coordinator of Kafka loads whatever ours has written', async () => {
  const { seed = Date.now() % 1e9 } = fc.readConfigureGlobal()
  console.log(`SEED=${seed} repeats this run`)
  const logs = (
    await fc.sample(fc.iterator(fc.noBias(fc.nat()), { minLength: Infinity }), {
      seed,
      numRuns: 1000,
    })
  ).flatMap((choices) => logsOf(choices as Iterator<number, number>))
  const file = join(temporaryDir(), 'logs')
  writeFileSync(file, `${logs.join('\n')}\n`)
  const program = join(import.meta.dirname, 'GroupReplays.java')
  const options = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=off', '-cp', await jarPath(JUDGE)]
  const { stdout } = await promisify(execFile)('java', [...options, program, file])
  const outcomes = stdout.trimEnd().split('\n')
  expect(outcomes).toHaveLength(logs.length)
  expect(outcomes.flatMap((outcome, i) => (outcome === 'ok' ? [] : `${i}: ${outcome}`))).toEqual([])
})
