import { InvalidInputError } from '../../errors.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'

/**
 * Which records to take if they name their partitions. Those of one, all of them, or all if they are of one topic or of one
 * partition.
 */
export type PartitionChoice =
  | { readonly take: 'one'; readonly name: string }
  | { readonly take: 'all' | 'one-topic' | 'one-partition' }

const MAX_LISTED = 10

/** Decides by its partition whether a record is imported. */
export class PartitionFilter {
  readonly #file: string
  readonly #choice: PartitionChoice
  readonly #seen = new Set<string>()
  #last: string | undefined
  #hasTaken = false

  constructor(file: string, choice: PartitionChoice) {
    this.#file = file
    this.#choice = choice
  }

  /** Throws InvalidInputError for a partition that may not be merged with those before it. */
  takes(partition: string | undefined): boolean {
    if (partition !== undefined && partition !== this.#last) {
      this.#refuseMerge(partition)
      this.#seen.add((this.#last = partition))
    }
    if (this.#choice.take === 'one' && partition !== this.#choice.name) return false
    return (this.#hasTaken = true)
  }

  /** Throws InvalidInputError if the chosen partition was not there. */
  end(): void {
    if (this.#choice.take !== 'one' || this.#hasTaken) return
    const names = [...this.#seen].slice(0, MAX_LISTED).join(', ')
    throw new InvalidInputError(`${this.#file} has no records of ${this.#choice.name}`, {
      file: this.#file,
      hint: names === '' ? 'its records do not name a partition' : `it has records of ${names}`,
    })
  }

  #refuseMerge(partition: string): void {
    const { take } = this.#choice
    const [first = partition] = this.#seen
    if (take === 'one-partition' && this.#hasTaken) throw severalPartitions(this.#file, partition)
    if (take !== 'one-topic' || topicOf(first) === topicOf(partition)) return
    const message = `${this.#file} holds records of several topics: ${topicOf(first)} and ${topicOf(partition)}`
    throw new InvalidInputError(message, { file: this.#file, hint: mergeHint(partition) })
  }
}

/** @param isCertain false if the input was too long to look at all of it before the import */
export function severalPartitions(
  file: string,
  partition: string,
  isCertain = true,
): InvalidInputError {
  const message = `${file} ${isCertain ? 'is' : 'may be'} an export of several partitions, ${partition} among them`
  return new InvalidInputError(message, { file, hint: mergeHint(partition) })
}

function mergeHint(partition: string): string {
  return `--from-partition ${shellQuoted(partition)} imports the records of one, --merge those of all`
}

function topicOf(partition: string): string {
  return parsePartitionFolder(partition)?.topic ?? partition
}
