/**
 * Words the notes on the replicas that are missing from the sizes by topic and by broker
 * (operations/summary/replica-sizes.ts), which the `topics` command prints.
 */
import type { KafkatsError } from '../../base/errors.ts'
import { byTopicAndNumber } from '../../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { partitionDirName, type TopicPartition } from '../../storage/index.ts'

/** The reason why a broker, or a part of it, was not measured. */
export interface MeasuringObstacle {
  /** The part, such as `the log directory /data/2`. Absent for the whole broker. */
  readonly part?: string
  /** The reason, worded to follow the broker's name in a sentence. */
  readonly reason: string
  /** The wording of `reason` for several brokers, if it differs. */
  readonly pluralReason?: string
  /** The error, if the reason is a failure. */
  readonly cause?: KafkatsError
}

/** A sentence on what the sums lack. */
export interface SizeOmission {
  readonly text: string
  readonly cause: KafkatsError | undefined
}

/** An assigned replica that its broker does not report. */
export interface UnmeasuredReplica extends TopicPartition {
  readonly broker: number
}

export interface ObstructedBroker {
  readonly id: number | null
  readonly obstacles: readonly MeasuringObstacle[]
}

/** Returns the notes on the replicas that the replicated bytes of topics lack. */
export function topicNotes(
  brokers: readonly ObstructedBroker[],
  unmeasured: readonly UnmeasuredReplica[],
): readonly string[] {
  return omissionsOf(brokers, unmeasured).map(({ text }) => `the replicated bytes lack ${text}`)
}

/**
 * Returns the notes on what the rows of the `short` brokers lack, which are those with incomplete
 * sums, and on why the obstacles of the `others` do not affect the result.
 */
export function brokerOmissions(
  { short, others }: Readonly<Record<'short' | 'others', readonly ObstructedBroker[]>>,
  unmeasured: readonly UnmeasuredReplica[],
): readonly SizeOmission[] {
  return [
    ...omissionsOf(short, unmeasured).map(({ text, cause }) => ({
      text: `the sums lack ${text}`,
      cause,
    })),
    ...omissionsOf(others, []).map(({ text }) => ({
      text: `none of the chosen replicas belongs on ${text}`,
      cause: undefined,
    })),
  ]
}

/**
 * Returns one text for each obstacle, which begins with what was not measured. Brokers with the
 * same obstacle share a text.
 */
function omissionsOf(
  brokers: readonly ObstructedBroker[],
  unmeasured: readonly UnmeasuredReplica[],
): readonly SizeOmission[] {
  const all = brokers.flatMap(({ id, obstacles }) => {
    const absent = unmeasured.filter(({ broker }) => broker === id)
    const own = obstacles.length > 0 || absent.length === 0 ? obstacles : [absenceOf(absent)]
    return own.map((obstacle) => ({ id, obstacle }))
  })
  const groups = Map.groupBy(all, ({ obstacle }) => `${obstacle.part ?? ''} ${obstacle.reason}`)
  return [...groups.values()].flatMap((group) =>
    group.slice(0, 1).map(({ obstacle: { part, reason, pluralReason = reason, cause } }) => {
      const ids = group.flatMap(({ id }) => (id === null ? [] : String(id)))
      const owners = ids.length === 0 ? [] : `broker${ids.length > 1 ? 's' : ''} ${namesText(ids)}`
      const what = [part ?? [], owners].flat().join(' of ')
      return { text: `${what}: ${ids.length > 1 ? pluralReason : reason}`, cause }
    }),
  )
}

function absenceOf(absent: readonly UnmeasuredReplica[]): MeasuringObstacle {
  const them = absent.length === 1 ? 'it' : 'them'
  return {
    part: namesText(
      absent
        .toSorted(byTopicAndNumber)
        .map(({ topic, partition }) => partitionDirName(topic, partition)),
    ),
    reason: `no log directory of that broker has ${them}`,
    pluralReason: `no log directory of those brokers has ${them}`,
  }
}
