/**
 * Selects the records that `import` takes from an export of several partitions or topics. Each
 * exported record names its source partition, such as `orders-0`, and records of different sources
 * are merged only if the user asks for that.
 */
import { InvalidInputError } from '../../base/errors.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { isLivePartitionDir, parsePartitionDir } from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/** Which records an import takes, by the source partition that they name. */
export type PartitionChoice =
  /** Takes the records of the named partition (`one`) or of the named topic (`topic`). */
  | { readonly take: 'one' | 'topic'; readonly name: string }
  /**
   * Takes all records, provided that they are of one topic. `openImport` changes this to `topic` if
   * it finds several.
   */
  | { readonly take: 'one-topic'; readonly name: string }
  /** Takes all records. With `one-partition`, they must all be of one partition. */
  | { readonly take: 'all' | 'one-partition' }
  /**
   * Leaves the choice to the first record. `openImport` changes this to `all` if that record names
   * a partition of a topic, and otherwise to `one-partition`.
   */
  | { readonly take: 'by-first' }

const MAX_LISTED = 10

/** Applies a {@link PartitionChoice} to the records of an input, in order. */
export class SourcePartitionFilter {
  readonly #file: string
  readonly #choice: PartitionChoice
  readonly #seen = new Set<string>()
  readonly #onNote: (text: string) => void
  #last: string | undefined
  #lastTopic: string | undefined
  #hasTaken = false

  constructor(file: string, choice: PartitionChoice, onNote: (text: string) => void) {
    this.#onNote = onNote
    this.#file = file
    this.#choice = choice
  }

  /**
   * Whether a record of this source partition is imported. Throws InvalidInputError if it may not
   * be merged with the records before it.
   */
  takes(partition: string | undefined): boolean {
    if (partition !== undefined && partition !== this.#last) {
      this.#refuseMerge(partition)
      this.#seen.add((this.#last = partition))
      this.#lastTopic = sourceTopicOf(partition)
    }
    if (
      this.#choice.take === 'topic' &&
      partition !== undefined &&
      this.#lastTopic !== this.#choice.name
    )
      return false
    if (this.#choice.take === 'one' && partition !== this.#choice.name) return false
    return (this.#hasTaken = true)
  }

  /**
   * Call this at the end of the input. Throws InvalidInputError if the chosen partition or topic
   * was not in it.
   */
  end(): void {
    if (this.#choice.take === 'topic') this.#endTopic(this.#choice.name)
    if (this.#choice.take !== 'one' || this.#hasTaken) return
    const names = [...this.#seen].slice(0, MAX_LISTED).join(', ')
    throw new InvalidInputError(`${this.#file} has no records of ${this.#choice.name}`, {
      file: this.#file,
      hint: names === '' ? 'its records do not name a partition' : `it has records of ${names}`,
    })
  }

  #endTopic(topic: string): void {
    const others = [...new Set(Array.from(this.#seen, sourceTopicOf))].filter(
      (each) => each !== topic,
    )
    if (others.length === 0) return
    const names = namesText(others)
    if (!this.#hasTaken) {
      const message = `${this.#file} holds records of several topics, and none of ${topic}: ${names}`
      throw new InvalidInputError(message, { file: this.#file, hint: mergeHint(this.#last ?? '') })
    }
    this.#onNote(`the records of ${names} are left out; --merge imports those of all topics`)
  }

  #refuseMerge(partition: string): void {
    const { take } = this.#choice
    const [first = partition] = this.#seen
    if (take === 'one-partition' && this.#hasTaken)
      throw severalPartitionsError(this.#file, partition)
    if (take !== 'one-topic' || sourceTopicOf(first) === sourceTopicOf(partition)) return
    const message = `${this.#file} holds records of several topics: ${sourceTopicOf(first)} and ${sourceTopicOf(partition)}`
    throw new InvalidInputError(message, { file: this.#file, hint: mergeHint(partition) })
  }
}

export function severalPartitionsError(file: string, partition: string): InvalidInputError {
  const message = `${file} is an export of several partitions, ${partition} among them`
  return new InvalidInputError(message, { file, hint: mergeHint(partition) })
}

function mergeHint(partition: string): string {
  return `--from-partition ${shellQuoted(partition)} imports the records of one, --merge those of all`
}

/**
 * Whether a record's source is an ordinary partition name such as `orders-0`, so that it can go
 * back to that partition in a log directory.
 */
export function namesTopicPartition(partition: string | undefined): boolean {
  return partition !== undefined && isLivePartitionDir(partition)
}

export function sourceTopicOf(partition: string): string {
  return parsePartitionDir(partition)?.topic ?? partition
}
