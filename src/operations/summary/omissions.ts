/** Words what the sums of `replica-sizes.ts` lack. */
import type { KafkatsError } from '../../base/errors.ts'
import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { partitionFolderName, type TopicPartition } from '../../storage/index.ts'

/** Why all or a part of a broker was not measured. */
export interface Obstacle {
  /** Such as `the log directory /data/2`; absent for the whole broker. */
  readonly part?: string
  /** Follows the name of the broker in a sentence. */
  readonly reason: string
  /** Takes the place of `reason` if that has another form for several brokers. */
  readonly pluralReason?: string
  /** Set if something has failed. */
  readonly cause?: KafkatsError
}

/** A sentence on what the sums lack. */
export interface Omission {
  readonly text: string
  readonly cause: KafkatsError | undefined
}

/** An assigned replica that its broker does not show. */
export interface Unmeasured extends TopicPartition {
  readonly broker: number
}

export interface ObstructedBroker {
  readonly id: number | null
  readonly obstacles: readonly Obstacle[]
}

/** What the replicated bytes of topics lack on some brokers. */
export function topicNotes(
  brokers: readonly ObstructedBroker[],
  unmeasured: readonly Unmeasured[],
): readonly string[] {
  return omissionsOf(brokers, unmeasured).map(({ text }) => `the replicated bytes lack ${text}`)
}

/** What the rows of the `short` brokers lack, and why the obstacles of the `others` do no harm. */
export function brokerOmissions(
  { short, others }: Readonly<Record<'short' | 'others', readonly ObstructedBroker[]>>,
  unmeasured: readonly Unmeasured[],
): readonly Omission[] {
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

/** Each text begins with what was not measured. Brokers with the same obstacle share one. */
function omissionsOf(
  brokers: readonly ObstructedBroker[],
  unmeasured: readonly Unmeasured[],
): readonly Omission[] {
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

function absenceOf(absent: readonly Unmeasured[]): Obstacle {
  const them = absent.length === 1 ? 'it' : 'them'
  return {
    part: namesText(
      absent
        .toSorted(byTopicAndNumber)
        .map(({ topic, partition }) => partitionFolderName(topic, partition)),
    ),
    reason: `no log directory of that broker has ${them}`,
    pluralReason: `no log directory of those brokers has ${them}`,
  }
}
