/**
 * Decides which topics the `mirror` command copies, from its `--topic`, `--exclude-topic` and
 * `--internal` flags, and finds out what has become of mirrored topics that the cluster's catalog
 * lacks.
 */
import type { Catalog, CatalogTopic } from '../kafka/client/catalog.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import { refusal } from '../kafka/client/refusal.ts'
import { explainUnlisted } from '../kafka/client/unlisted-topics.ts'
import { TopicPattern } from '../kafka/internal-topics/topic-pattern.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { isKafkaInternalTopic } from '../kafka/internal-topics/internal-topics.ts'

const ALL = '.*'

export interface MirrorTopicChoice {
  /** The names or regular expressions of the topics to copy; all topics by default. */
  readonly topics?: readonly string[] | undefined
  /**
   * The names or regular expressions of the topics to leave out. A pattern may match nothing,
   * because topics come and go.
   */
  readonly excluded?: readonly string[] | undefined
}

export interface SelectedTopics {
  /** The selected topics that the cluster's catalog has. */
  readonly listed: readonly CatalogTopic[]
  /**
   * The selected topics that the mirror has and the cluster does not list, and whether they are
   * deleted or hidden by ACLs.
   */
  readonly unlisted: ReadonlyMap<string, 'deleted' | 'refused'>
}

/**
 * The user's selection of topics to mirror. The regular expressions are the user's own, so matching
 * them has no time limit.
 */
export class MirrorTopicSelection {
  readonly #wanted: ReadonlyMap<string, TopicPattern>
  readonly #excluded: readonly TopicPattern[]
  /** Whether Kafka's internal topics are selected too. */
  readonly internal: boolean

  /** @throws InvalidArgumentError for an invalid expression */
  constructor({ topics = [ALL], excluded = [] }: MirrorTopicChoice, internal: boolean) {
    this.#wanted = new Map(topics.map((each) => [each, new TopicPattern(each)]))
    this.#excluded = excluded.map((each) => new TopicPattern(each, '--exclude-topic'))
    this.internal = internal
  }

  /** Whether the user has given exactly this name, as opposed to an expression that matches it. */
  names(topic: string): boolean {
    return this.#wanted.has(topic)
  }

  /**
   * Validates the selection at the start of a run.
   * @throws BrokerRefusedError for a name or an expression for which neither the cluster nor the
   * mirror has a topic
   */
  async check(cluster: Cluster, catalog: Catalog, mirrored: readonly string[]): Promise<void> {
    // The predicate is built only for the errors that building it throws.
    this.#chooser(catalog, mirrored)
    for (const [wanted, found] of this.#match(catalog, mirrored)) {
      if (catalog.topics.get(wanted)?.isInternal === true) {
        if (this.internal) continue
        throw new InvalidArgumentError(
          `${wanted} is an internal topic, which is copied only with --internal`,
        )
      }
      if (found.length > 0 || wanted === ALL) continue
      // The catalog omits topics that the user may not see. A request by name gets an authorization
      // error instead.
      if (/^[\w.-]+$/.test(wanted)) await cluster.leadersOf(wanted)
      throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `${cluster.bootstrap} has no topic ${wanted}`)
    }
  }

  /**
   * Applies the selection to a catalog.
   * @param topicIds the ids of the mirror's topics, by name
   * @throws BrokerRefusedError if the cluster does not say what has become of a mirrored topic
   */
  async select(
    cluster: Cluster,
    catalog: Catalog,
    topicIds: ReadonlyMap<string, string>,
  ): Promise<SelectedTopics> {
    const mirrored = [...topicIds.keys()]
    const isChosen = this.#chooser(catalog, mirrored)
    const listed = [...catalog.topics.values()].filter(({ name, isInternal }) =>
      isChosen(name, isInternal),
    )
    const missing = [...topicIds].filter(
      ([name]) => !catalog.topics.has(name) && isChosen(name, isKafkaInternalTopic(name)),
    )
    return { listed, unlisted: await explainUnlisted(cluster, new Map(missing)) }
  }

  /**
   * Returns a predicate for the selected topics.
   *
   * @throws InvalidArgumentError if a topic stays selected that an `--exclude-topic` pattern would
   * match as a shell's glob or in kcat, because the user probably meant it too
   */
  #chooser(
    catalog: Catalog,
    mirrored: readonly string[],
  ): (name: string, isInternal: boolean) => boolean {
    const names = new Set([...this.#match(catalog, mirrored).values()].flat())
    const all = new Set([...catalog.topics.keys(), ...mirrored])
    const leftOut = new Set(this.#excluded.flatMap((pattern) => pattern.among(all)))
    for (const pattern of this.#excluded) pattern.refuseLeftOut([...names.difference(leftOut)])
    return (name, isInternal) =>
      !leftOut.has(name) && (isInternal ? this.internal : names.has(name))
  }

  /**
   * Returns the topics that each name and expression matches, without the internal ones.
   *
   * @throws InvalidArgumentError if a topic is not selected that a `--topic` pattern would match as
   * a shell's glob or in kcat, even one that is created later
   */
  #match({ topics }: Catalog, mirrored: readonly string[]): ReadonlyMap<string, readonly string[]> {
    const ordinary = new Set(
      [...topics.keys(), ...mirrored].filter(
        (name) => !(topics.get(name)?.isInternal ?? isKafkaInternalTopic(name)),
      ),
    )
    const found = new Map(Array.from(this.#wanted, ([text, each]) => [text, each.among(ordinary)]))
    const chosen = new Set([...found.values()].flat())
    const others = [...ordinary].filter((name) => !chosen.has(name))
    for (const pattern of this.#wanted.values()) pattern.refuseLeftOut(others)
    return found
  }
}
