import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import type { Clock } from '../../scheduling/clock.ts'
import type { MetadataImage } from '../../../internal-topics/metadata/image.ts'
import { filterInSteps, retryIfChanged, type Steps } from '../../../base/concurrency/steps.ts'
import { runSteps } from '../../../base/concurrency/run-steps.ts'
import type { GroupTable } from '../table.ts'
import type { ConsumerGroup } from './group.ts'
import { isSameSet, patternOf, sizeOfNames, type ConsumerMember } from './member.ts'
import { epochRecord, patternRecord, patternTombstone, type ResolvedPattern } from './records.ts'
import { GroupRefusal, refuseChangingGroup } from './refusal.ts'
import { membershipWith, metadataHashInSteps } from './subscriptions.ts'
import { TOO_MANY_MATCHES, type TopicPatterns } from './topic-patterns.ts'
import { LANES } from '../../scheduling/lanes.ts'

/** Topics are not searched more often. Kafka: REGEX_BATCH_REFRESH_MIN_INTERVAL_MS */
const LEAST_INTERVAL_MS = 10_000
/** After this time they are searched again in any case. Kafka: group.consumer.regex.refresh.interval.ms, an internal setting */
const REFRESH_INTERVAL_MS = 600_000
/** What the expressions of a group match is written in one batch, and taken over in one step. */
const MAX_MATCHED = { topics: 20_000, chars: 1_000_000 }
/** Of one expression, if a batch has room for them: they are one record. */
const MAX_ALONE = { topics: 25_000, chars: 2_000_000 }
/** Of a group's expressions together. They are copied to a thread in one step, and no batch of a group has room for more. */
const MAX_PATTERN_CHARS = 8 * 1024 * 1024

/**
 * Which topics the regular expressions of groups match. They are searched in the background: the first answer to a new
 * expression assigns nothing, the next one does.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java (…RegularExpression… methods)
 */
export class PatternResolver {
  readonly #table: GroupTable
  readonly #clock: Clock
  readonly #image: () => MetadataImage
  readonly #metadataOffset: () => bigint
  readonly #matcher: TopicPatterns
  readonly #maxProtocolBytes: number
  readonly #onFailure: (error: unknown) => void
  /** Groups whose expressions are being searched for. */
  readonly #resolving = new Set<string>()
  #listed: { readonly revision: object; readonly names: readonly string[] } | undefined
  #seenCreation: object | undefined
  /** The metadata's offset when topics were last created. */
  #newTopicsAt = 0n

  constructor(options: {
    readonly table: GroupTable
    readonly clock: Clock
    readonly image: () => MetadataImage
    readonly metadataOffset: () => bigint
    readonly matcher: TopicPatterns
    /** Of all groups together. */
    readonly maxProtocolBytes: number
    readonly onFailure: (error: unknown) => void
  }) {
    this.#table = options.table
    this.#clock = options.clock
    this.#image = options.image
    this.#metadataOffset = options.metadataOffset
    this.#matcher = options.matcher
    this.#maxProtocolBytes = options.maxProtocolBytes
    this.#onFailure = options.onFailure
  }

  /** Nobody in the group has this expression yet, so it must be checked. */
  isNew(groupId: string, pattern: string | null): boolean {
    if (pattern === null || pattern === '') return false
    const group = this.#table.find(groupId)
    return group?.type !== 'consumer' || group.subscribersOf(pattern) === 0
  }

  /** Why an expression is not valid; undefined if it is. */
  fault(pattern: string): Promise<string | undefined> {
    return this.#matcher.check(pattern)
  }

  /**
   * Takes a member's change of its expression into the records.
   * @param fault why the new one is not valid
   * @returns whether the topics of the new one are known, so that new targets can be computed
   * @throws GroupRefusal
   */
  change(
    group: ConsumerGroup,
    before: ConsumerMember,
    updated: ConsumerMember,
    fault: string | undefined,
    records: GroupRecord[],
  ): boolean {
    const [old, pattern] = [patternOf(before), patternOf(updated)]
    if (old === pattern) return false
    if (old !== undefined && group.subscribersOf(old) === 1) {
      records.push(patternTombstone(group.groupId, old))
    }
    if (pattern === undefined) return false
    if (group.subscribersOf(pattern) > 0) return group.patterns.has(pattern)
    if (fault !== undefined) {
      throw new GroupRefusal(
        'INVALID_REGULAR_EXPRESSION',
        `SubscribedTopicRegex \`${pattern}\` is not a valid regular expression: ${fault}.`,
      )
    }
    return false
  }

  /** Whether topics are to be searched, now that a member has this subscription. Ask before it is written. */
  isStale(group: ConsumerGroup, before: ConsumerMember, updated: ConsumerMember): boolean {
    const [old, pattern] = [patternOf(before), patternOf(updated)]
    if (pattern === undefined && group.patterns.size === 0) return false
    const isNew = pattern !== undefined && pattern !== old && group.subscribersOf(pattern) === 0
    const isLast = old !== undefined && pattern !== old && group.subscribersOf(old) === 1
    const count = group.subscribedPatternCount + Number(isNew) - Number(isLast)
    if (count === 0 || this.#resolving.has(group.groupId)) return false
    const [last] = group.patterns.values()
    const now = BigInt(this.#clock.now())
    if (last !== undefined && now <= last.timestamp + BigInt(LEAST_INTERVAL_MS)) return false
    return (
      isNew ||
      last === undefined ||
      count !== group.patterns.size ||
      last.version < this.#lastNewTopics() ||
      now > last.timestamp + BigInt(REFRESH_INTERVAL_MS)
    )
  }

  #lastNewTopics(): bigint {
    const { creationRevision } = this.#image()
    if (this.#seenCreation !== creationRevision) this.#newTopicsAt = this.#metadataOffset()
    this.#seenCreation = creationRevision
    return this.#newTopicsAt
  }

  #topicNames(): readonly string[] {
    const { topics, topicsRevision: revision } = this.#image()
    if (this.#listed?.revision !== revision) this.#listed = { revision, names: [...topics.keys()] }
    return this.#listed.names
  }

  /**
   * Searches the topics for all expressions of a group, and writes what has changed.
   * @param maySee whether the member that is the reason for it may know of a topic
   */
  resolve(groupId: string, maySee: (topic: string) => boolean = () => true): void {
    const group = this.#table.find(groupId)
    if (group?.type !== 'consumer') return
    this.#lastNewTopics()
    const patterns = [...subscribedPatterns(group)]
    if (patterns.reduce((sum, { length }) => sum + length, 0) > MAX_PATTERN_CHARS) {
      const limit =
        "a group's regular expressions are too long in total, so they match no new topics"
      this.#table.usage.warnOnce(limit, 'give all consumers of the group the same expression')
      return
    }
    const found = { version: this.#metadataOffset(), timestamp: BigInt(this.#clock.now()) }
    const { log } = this.#table
    const chars = Math.min(MAX_ALONE.chars, log.maxBatchBytes(log.partitionFor(groupId)))
    this.#resolving.add(groupId)
    this.#matcher
      .match(patterns, this.#topicNames(), {
        ...MAX_MATCHED,
        alone: { ...MAX_ALONE, chars },
      })
      .then(async (answers) => {
        if (answers.some((answer) => 'fault' in answer && answer.fault === TOO_MANY_MATCHES)) {
          const limit = 'the regular expressions of a group match too many topics together'
          this.#table.usage.warnOnce(
            `${limit}, and some match no new ones`,
            'give all consumers of the group the same expression, or one that matches fewer topics',
          )
        }
        const resolved = new Map<string, ResolvedPattern>()
        function* takeAnswers(from: ConsumerGroup): Steps<void> {
          for (const [i, pattern] of patterns.entries()) {
            const answer = answers[i]
            // One that took too long this time, or matched too much, matches what it did.
            const topics =
              answer !== undefined && 'topics' in answer
                ? yield* filterInSteps(answer.topics, maySee)
                : matchedBy(from, pattern)
            resolved.set(pattern, { ...found, topics })
            yield
          }
        }
        await runSteps(LANES.background, takeAnswers(group))
        const stateOf = (): readonly unknown[] => this.#table.stateOf(groupId)
        const write = (): Steps<void> => this.#write(groupId, resolved)
        await runSteps(LANES.background, retryIfChanged(stateOf, write, refuseChangingGroup))
        this.#resolving.delete(groupId)
      })
      .catch((error: unknown) => {
        this.#resolving.delete(groupId)
        // The group keeps its topics, and a later heartbeat tries again.
        if (!(error instanceof GroupRefusal)) this.#onFailure(error)
      })
  }

  /** Whether there is room for what the expressions match now. If not, stderr says so. */
  #hasRoom(group: ConsumerGroup, resolved: ReadonlyMap<string, ResolvedPattern>): boolean {
    let addedBytes = 0
    for (const [pattern, { topics }] of resolved) {
      addedBytes += sizeOfNames(topics) - sizeOfNames(matchedBy(group, pattern))
    }
    if (addedBytes <= 0 || this.#table.usage.protocolBytes + addedBytes <= this.#maxProtocolBytes) {
      return true
    }
    const limit = 'groups subscribe to too many topics, and regular expressions match no new ones'
    this.#table.usage.warnOnce(limit, 'stop some consumers')
    return false
  }

  /**
   * Plans in steps and writes in the last one. The group must not change before that. The next heartbeat notices topics that do.
   *
   * Kafka: handleRegularExpressionsResult
   */
  *#write(groupId: string, found: ReadonlyMap<string, ResolvedPattern>): Steps<void> {
    // Its partition may be read anew since the search began.
    if (this.#table.refusal(groupId) !== undefined) return
    const group = this.#table.find(groupId)
    if (group?.type !== 'consumer') return
    const resolved = new Map([...found].filter(([pattern]) => group.subscribersOf(pattern) > 0))
    if (!this.#hasRoom(group, resolved)) {
      // Each expression matches what it did until the next search.
      for (const [pattern, each] of resolved) {
        resolved.set(pattern, { ...each, topics: matchedBy(group, pattern) })
      }
    }
    const topicsOf = (pattern: string): readonly string[] =>
      resolved.get(pattern)?.topics ?? matchedBy(group, pattern)
    yield
    const membership = { ...membershipWith(group, {}), topicsOf }
    const hash = yield* metadataHashInSteps(membership, this.#image())
    let isChanged = hash !== group.metadataHash
    const records: GroupRecord[] = []
    for (const [pattern, each] of resolved) {
      yield
      isChanged ||= !isSameSet(each.topics, matchedBy(group, pattern))
      records.push(patternRecord(groupId, pattern, each))
    }
    if (isChanged) records.push(epochRecord(groupId, group.epoch + 1, hash))
    const batch = yield* this.#table.encode(groupId, records)
    yield
    // Other groups may have taken the room meanwhile; a later heartbeat searches again then.
    if (!this.#hasRoom(group, resolved)) return
    this.#table.write(groupId, records, batch)
    group.comparedRevision = undefined
  }
}

/** The topics that an expression has matched so far. */
function matchedBy(group: ConsumerGroup, pattern: string): readonly string[] {
  return group.patterns.get(pattern)?.topics ?? []
}

/** All expressions of a group. */
function subscribedPatterns({ members }: ConsumerGroup): ReadonlySet<string> {
  return new Set(members.values().flatMap((member) => patternOf(member) ?? []))
}
