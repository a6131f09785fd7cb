import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { Clock } from '../../scheduling/clock.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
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

/**
 * The minimum time between two resolutions of a group's expressions.
 *
 * Kafka: REGEX_BATCH_REFRESH_MIN_INTERVAL_MS
 */
const MIN_INTERVAL_MS = 10_000
/**
 * The time after which a group's expressions are resolved again even if no topic was created.
 *
 * Kafka: group.consumer.regex.refresh.interval.ms, an internal setting
 */
const REFRESH_INTERVAL_MS = 600_000
/**
 * The limits for the number and total name length of the topics that all expressions of a group
 * match. The result is written in one batch, and applied without a pause.
 */
const MAX_MATCHED = { topics: 20_000, chars: 1_000_000 }
/**
 * The same limits for a single expression, whose topics form one record. The topic's batch size may
 * lower them.
 */
const MAX_MATCHED_PER_PATTERN = { topics: 25_000, chars: 2_000_000 }
/**
 * The limit for the total length of a group's expressions. They are copied to a worker thread
 * without a pause, and no batch of a group has room for more.
 */
const MAX_PATTERN_CHARS = 8 * 1024 * 1024

/**
 * Resolves the regular expressions (patterns) that members of consumer groups subscribe to, that
 * is, finds the topics that they match. This runs in the background, so the first response to a new
 * expression assigns nothing, and a later one does.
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
  /** The ids of the groups whose expressions are being resolved. */
  readonly #resolving = new Set<string>()
  /** A cache of the names of all topics, valid for one `topicsRevision` of the metadata. */
  #cachedTopicNames: { readonly revision: object; readonly names: readonly string[] } | undefined
  /** The `creationRevision` of the metadata at the last check for new topics. */
  #seenCreation: object | undefined
  /** The offset of the metadata log at which a topic creation was last noticed. */
  #newTopicsAt = 0n

  constructor(options: {
    readonly table: GroupTable
    readonly clock: Clock
    readonly image: () => MetadataImage
    readonly metadataOffset: () => bigint
    readonly matcher: TopicPatterns
    /** The limit for the total size of the subscriptions and assignments of all groups. */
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

  /**
   * Whether no member of the group subscribes to this expression yet, so that it must be validated.
   */
  isNew(groupId: string, pattern: string | null): boolean {
    if (pattern === null || pattern === '') return false
    const group = this.#table.find(groupId)
    return group?.type !== 'consumer' || group.subscribersOf(pattern) === 0
  }

  /** Resolves to the reason why an expression is invalid, or to undefined if it is valid. */
  fault(pattern: string): Promise<string | undefined> {
    return this.#matcher.check(pattern)
  }

  /**
   * Handles a change of a member's expression. If no other member uses the old one, its tombstone
   * is added to `records`.
   * @param fault the reason why the new expression is invalid, if it is
   * @returns whether the member has changed to an expression that is already resolved, so that a
   * new target assignment can be computed
   * @throws GroupRefusal if the new expression is invalid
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

  /**
   * Whether the group's expressions need to be resolved once a member has changed from `before` to
   * `updated`. Call this before the change is written.
   */
  isStale(group: ConsumerGroup, before: ConsumerMember, updated: ConsumerMember): boolean {
    const [old, pattern] = [patternOf(before), patternOf(updated)]
    if (pattern === undefined && group.patterns.size === 0) return false
    const isNew = pattern !== undefined && pattern !== old && group.subscribersOf(pattern) === 0
    const isLast = old !== undefined && pattern !== old && group.subscribersOf(old) === 1
    const count = group.subscribedPatternCount + Number(isNew) - Number(isLast)
    if (count === 0 || this.#resolving.has(group.groupId)) return false
    // A group's expressions are resolved together, so any of them shows the last resolution.
    const [lastResolution] = group.patterns.values()
    const now = BigInt(this.#clock.now())
    if (lastResolution !== undefined && now <= lastResolution.timestamp + BigInt(MIN_INTERVAL_MS))
      return false
    // Resolve if an expression is new or unresolved, if a topic has been created since, or if the
    // refresh is due.
    return (
      isNew ||
      lastResolution === undefined ||
      count !== group.patterns.size ||
      lastResolution.version < this.#lastNewTopics() ||
      now > lastResolution.timestamp + BigInt(REFRESH_INTERVAL_MS)
    )
  }

  /** Checks for new topics, and returns the metadata offset at which one was last noticed. */
  #lastNewTopics(): bigint {
    const { creationRevision } = this.#image()
    if (this.#seenCreation !== creationRevision) this.#newTopicsAt = this.#metadataOffset()
    this.#seenCreation = creationRevision
    return this.#newTopicsAt
  }

  #topicNames(): readonly string[] {
    const { topics, topicsRevision: revision } = this.#image()
    if (this.#cachedTopicNames?.revision !== revision)
      this.#cachedTopicNames = { revision, names: [...topics.keys()] }
    return this.#cachedTopicNames.names
  }

  /**
   * Starts resolving all expressions of a group in the background, and writes the result when it is
   * ready.
   * @param maySee whether the member whose heartbeat caused this is authorized to describe a topic
   */
  resolve(groupId: string, maySee: (topic: string) => boolean = () => true): void {
    const group = this.#table.find(groupId)
    if (group?.type !== 'consumer') return
    // Notice new topics now, so that they do not make this resolution look stale later.
    this.#lastNewTopics()
    const patterns = [...subscribedPatterns(group)]
    if (patterns.reduce((sum, { length }) => sum + length, 0) > MAX_PATTERN_CHARS) {
      const limit =
        "a group's regular expressions are too long in total, so they match no new topics"
      this.#table.usage.warnOnce(limit, 'give all consumers of the group the same expression')
      return
    }
    const resolutionStamp = {
      version: this.#metadataOffset(),
      timestamp: BigInt(this.#clock.now()),
    }
    const { log } = this.#table
    const chars = Math.min(
      MAX_MATCHED_PER_PATTERN.chars,
      log.maxBatchBytes(log.partitionFor(groupId)),
    )
    this.#resolving.add(groupId)
    this.#matcher
      .match(patterns, this.#topicNames(), {
        ...MAX_MATCHED,
        perPattern: { ...MAX_MATCHED_PER_PATTERN, chars },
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
            // An expression that took too long or matched too many topics keeps its previous
            // topics.
            const topics =
              answer !== undefined && 'topics' in answer
                ? yield* filterInSteps(answer.topics, maySee)
                : matchedBy(from, pattern)
            resolved.set(pattern, { ...resolutionStamp, topics })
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

  /**
   * Whether the newly matched topics fit the broker's limit on bytes. If not, the operator is
   * warned.
   */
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
   * Writes the resolved expressions, and raises the group epoch if the topics have changed. The
   * records are built in steps and written in the last one, and the group must not change before
   * that. If topics change meanwhile, the next heartbeat notices it.
   *
   * Kafka: handleRegularExpressionsResult
   */
  *#write(groupId: string, found: ReadonlyMap<string, ResolvedPattern>): Steps<void> {
    // The group's partition may have been unloaded since the resolution began.
    if (this.#table.refusal(groupId) !== undefined) return
    const group = this.#table.find(groupId)
    if (group?.type !== 'consumer') return
    const resolved = new Map([...found].filter(([pattern]) => group.subscribersOf(pattern) > 0))
    if (!this.#hasRoom(group, resolved)) {
      // Each expression keeps its previous topics until the next resolution.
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
    // Other groups may have used up the room during the pauses. A later heartbeat then resolves
    // again.
    if (!this.#hasRoom(group, resolved)) return
    this.#table.write(groupId, records, batch)
    group.checkedTopicsRevision = undefined
  }
}

/** Returns the topics that an expression matched at its last resolution. */
function matchedBy(group: ConsumerGroup, pattern: string): readonly string[] {
  return group.patterns.get(pattern)?.topics ?? []
}

/** Returns the distinct expressions that a group's members subscribe to. */
function subscribedPatterns({ members }: ConsumerGroup): ReadonlySet<string> {
  return new Set(members.values().flatMap((member) => patternOf(member) ?? []))
}
