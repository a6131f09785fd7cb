import { InvalidArgumentError } from '../../base/errors.ts'
import { commaList } from '../../base/text/comma-list.ts'
import { byTopic, isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { TopicPattern } from '../../kafka/internal-topics/topic-pattern.ts'
import { isValidTopicName, type TopicPartition } from '../../storage/index.ts'

/** A value of `--topic` that is not a valid topic name. */
interface Expression {
  readonly text: string
  /**
   * Whether the expression matches the whole name of a topic. Internal topics are not excluded
   * here.
   */
  readonly matches: (topic: string) => boolean
  /**
   * The syntax error if the text is not a valid expression. It can then only be the literal name of
   * a directory.
   */
  readonly fault?: InvalidArgumentError
  /** The topic names, if the text is a comma-separated list of names and not an expression. */
  readonly listed?: readonly string[]
  /** The compiled pattern, if the text is a valid expression. */
  readonly pattern?: TopicPattern
}

/**
 * The topics that the values of `--topic` choose, in the same way for log directories and for a
 * cluster. A value that is a valid topic name means only that topic. Any other value is an RE2
 * expression, which never chooses an internal topic.
 */
export class TopicSelection {
  readonly #names: ReadonlySet<string>
  readonly #expressions: readonly Expression[]
  readonly #matched = new Map<string, boolean>()

  constructor(names: readonly string[], expressions: readonly Expression[] = []) {
    this.#names = new Set(names.toSorted(byTopic))
    this.#expressions = expressions
  }

  /**
   * Parses the values of `--topic`. It is asynchronous because RE2 is loaded only if there is an
   * expression. Invalid expressions are refused, and lists are split, later by {@link among}.
   */
  static async of(values: readonly string[]): Promise<TopicSelection> {
    const texts = new Set(values.filter((value) => !isValidTopicName(value)))
    const expressions = await Promise.all([...texts].sort().map(expressionOf))
    return new TopicSelection(values.filter(isValidTopicName), expressions)
  }

  /** The topics that are named one by one, in the order in which they are read. */
  get names(): readonly string[] {
    return [...this.#names]
  }

  get hasExpressions(): boolean {
    return this.#expressions.length > 0
  }

  /**
   * Whether the selection could choose more than one topic, regardless of how many it actually
   * matches.
   */
  get isSeveral(): boolean {
    return this.hasExpressions || this.#names.size > 1
  }

  isNamed(topic: string): boolean {
    return this.#names.has(topic)
  }

  has(topic: string): boolean {
    if (this.isNamed(topic)) return true
    let isMatched = this.#matched.get(topic)
    if (isMatched === undefined) {
      isMatched = this.#expressions.some((each) => chooses(each, topic))
      this.#matched.set(topic, isMatched)
    }
    return isMatched
  }

  /**
   * Returns the named topics and those of `topics` that an expression chooses, in the order in
   * which they are read.
   */
  chosenOf(topics: Iterable<string>): readonly string[] {
    return [...new Set([...this.#names, ...topics])].filter((it) => this.has(it)).sort(byTopic)
  }

  /**
   * Resolves the selection against the topics that the directories have. A copied directory may
   * have a name that Kafka would refuse, and a value that equals such a name is taken literally,
   * not as an expression or a list.
   * @throws InvalidArgumentError for any other value that is not a valid expression
   */
  among(topics: ReadonlySet<string>): TopicSelection {
    const namesOf = ({ text, listed = [] }: Expression): readonly string[] =>
      topics.has(text) ? [text] : listed
    const names = this.#expressions.flatMap(namesOf)
    const expressions = this.#expressions.filter((each) => namesOf(each).length === 0)
    for (const { fault } of expressions) if (fault !== undefined) throw fault
    return new TopicSelection([...this.#names, ...names], expressions)
  }

  /**
   * Throws InvalidArgumentError if a known topic is not chosen although a shell or kcat would match
   * it with the same pattern.
   */
  refuseLeftOut(known: readonly TopicPartition[]): void {
    for (const { pattern } of this.#expressions)
      pattern?.refuseLeftOut(topicsOf(known).filter((topic) => !this.has(topic)))
  }

  /**
   * Words the error for the expressions that choose none of the known partitions. Returns undefined
   * if every expression chooses at least one.
   * @param where the place that was searched, for the message
   * @param partition the only partition number that is wanted, or undefined for all
   */
  findUnmatched(
    known: readonly TopicPartition[],
    where: string,
    partition: number | undefined,
  ): { readonly message: string; readonly hint: string } | undefined {
    const wanted = topicsOf(known.filter((it) => it.partition === (partition ?? it.partition)))
    const unmatched = this.#expressions.filter((each) => !wanted.some((it) => chooses(each, it)))
    const [first] = unmatched
    if (first === undefined) return undefined
    const texts = unmatched.map(({ text }) => `"${text}"`).join(' or ')
    const what = partition === undefined ? 'topic' : `partition ${partition} of a topic`
    return {
      message: `${where} has no ${what} that matches ${texts}`,
      hint: unmatchedHint(first, topicsOf(known)),
    }
  }
}

function chooses({ matches }: Expression, topic: string): boolean {
  return !isKafkaInternalTopic(topic) && matches(topic)
}

function topicsOf(partitions: readonly TopicPartition[]): readonly string[] {
  return [...new Set(partitions.map(({ topic }) => topic))].sort(byTopic)
}

async function expressionOf(text: string): Promise<Expression> {
  const listed = commaList(text)
  if (text.includes(',') && listed.length > 0 && listed.every(isValidTopicName))
    return { text, matches: (topic) => topic === text || listed.includes(topic), listed }
  const { TopicPattern } = await import('../../kafka/internal-topics/topic-pattern.ts')
  try {
    const pattern = new TopicPattern(text)
    return { text, matches: (topic) => topic === text || pattern.matches(topic), pattern }
  } catch (fault) {
    if (!(fault instanceof InvalidArgumentError)) throw fault
    return { text, matches: (topic) => topic === text, fault }
  }
}

function unmatchedHint(expression: Expression, topics: readonly string[]): string {
  const { text, matches } = expression
  const matched = topics.filter((topic) => chooses(expression, topic))
  if (matched.length > 0) return `without --partition it chooses ${namesText(matched)}`
  const internal = topics.find(matches)
  if (internal !== undefined)
    return `an expression leaves out the internal topics; --topic ${internal} chooses one`
  if (/,(?!\d*\})/.test(text)) return 'give --topic once for each name or expression'
  const others = topics.filter((topic) => !isKafkaInternalTopic(topic))
  return others.length === 0
    ? 'there is no topic that an expression could match'
    : `an expression must match the whole name; there are ${namesText(others)}`
}
