import { Args, type Interfaces } from '@oclif/core'
import { namesList, type TopicChoice } from '../../operations/read/record-source.ts'
import { ReadingCommand } from './reading-command.ts'
import { errorToJson } from '../errors.ts'
import { escapeLine } from '../../text/escape.ts'
import type { ErrorJson, PartitionError } from '../../operations/error-json.ts'

/** The result of one partition, or why it has none. */
export type PartitionOutcome<R> =
  | { readonly partition: string; readonly result: R }
  | { readonly partition: string; readonly error: ErrorJson }

/** What a command over partitions takes. */
export const partitionArgs = {
  dir: Args.string({
    description: 'One or more partition directories or log directories.',
    required: true,
    ignoreStdin: true,
  }),
}

/**
 * A read-only command over partitions. `--json` prints the result itself for one partition directory, and a list of results
 * with their names for a log directory or several paths: the shape depends on what is named, not on what is found.
 */
export abstract class PartitionsCommand<R, Named> extends ReadingCommand<
  R | readonly (Named | PartitionError)[]
> {
  static override enableJsonFlag = true
  static override strict = false
  static override args: Interfaces.ArgInput = partitionArgs

  /** Asks each partition in turn. In a list, a failing partition does not stop the others. */
  protected async outcomes<P extends { readonly name: string }>(
    paths: readonly string[],
    list: (paths: readonly string[]) => readonly P[],
    ask: (partition: P) => R | Promise<R>,
  ): Promise<readonly PartitionOutcome<R>[]> {
    const outcomes: PartitionOutcome<R>[] = []
    this.noteDamage(paths)
    this.noteAbsent(paths)
    for (const partition of list(paths)) {
      const { name } = partition
      try {
        outcomes.push({ partition: name, result: await ask(partition) })
      } catch (error) {
        outcomes.push(this.failed(name, error, namesList(paths)))
      }
    }
    return outcomes
  }

  /** Reports the error of a partition in a list, and throws that of a single one. */
  protected failed(partition: string, error: unknown, isList: boolean): PartitionError {
    if (!isList) throw error
    if (!this.jsonEnabled()) this.reportError(error)
    this.setExitStatus(this.exitStatusOf(error))
    return { partition, error: errorToJson(error) }
  }

  /** What `run()` returns. */
  protected resultOf(
    paths: readonly string[],
    outcomes: readonly PartitionOutcome<R>[],
    named: (partition: string, result: R) => Named,
    chosen: TopicChoice = {},
  ): R | readonly (Named | PartitionError)[] {
    const [only] = outcomes
    if (!namesList(paths, chosen) && only !== undefined && 'result' in only) return only.result
    return outcomes.map((outcome) =>
      'error' in outcome ? outcome : named(outcome.partition, outcome.result),
    )
  }

  /** Prints a text for each partition; in a list, under its name. */
  protected printEach(outcomes: readonly PartitionOutcome<R>[], text: (result: R) => string): void {
    const parts = outcomes.flatMap((outcome) => {
      if ('error' in outcome) return []
      const body = text(outcome.result)
      return [outcomes.length > 1 ? `==> ${escapeLine(outcome.partition)} <==\n${body}` : body]
    })
    if (parts.length > 0) this.print(parts.join('\n'))
  }
}
