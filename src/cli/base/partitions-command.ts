/**
 * The base class of the read-only commands that give one result for each partition: `offsets`,
 * `epochs`, `producers` and `transactions`. A source is a list (`Source.isList`) if the user has
 * named a log directory or several paths, and not just one partition. An absence is a range of
 * offsets that a log lacks.
 */
import { Args, type Interfaces } from '@oclif/core'
import type { Absence } from '../../sources/losses/absence.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { Inspected } from '../../operations/summary/inspect.ts'
import { topicFlags } from '../flags/topic.ts'
import { ReadingCommand } from './reading-command.ts'
import { escapeLine } from '../../base/text/escape.ts'
import type { ErrorJson, PartitionError } from '../../sources/error-json.ts'
import { labelled, type RowName, rowNamer } from '../../operations/summary/row-names.ts'
import {
  type FaultOf,
  PartitionDeletedError,
  waitOnListing,
} from '../../sources/locate/partition/live-partition.ts'
import { reportAbsences } from '../../sources/losses/loss-report.ts'
import { survey } from '../../sources/locate/survey.ts'
import { readOrOmit } from '../../sources/omission.ts'

/** The name of one partition with its result, or with the error that prevented a result. */
export type InspectedPartition<R> = RowName &
  ({ readonly result: R } | { readonly error: ErrorJson })

/**
 * The callbacks with which a command inspects each partition. `F` is the type that `inspect`
 * returns.
 */
interface Inspection<F> {
  /**
   * Reads one partition. It is called again if a running broker changes the partition meanwhile, so
   * it must print nothing.
   */
  readonly inspect: (partition: PartitionPath) => F | Promise<F>
  /**
   * Returns the fault in a result that a concurrent change by a broker may have caused. If there is
   * one and the partition has changed, the inspection is repeated. The default is the result's
   * damage.
   */
  readonly faultOf?: FaultOf<F>
  /**
   * Chooses the ranges of missing offsets that affect the result, and are therefore reported. The
   * default is those at the start and at the end of the log.
   */
  readonly absences?: (missing: MissingOffsets, found: F) => readonly (Absence | undefined)[]
  /**
   * Is called once for each partition, with its final result.
   * @param row.label the partition's name for the text output
   * @param row.count the number of all partitions
   */
  readonly onFound?: (
    found: F,
    row: { readonly partition: PartitionPath; readonly label: string; readonly count: number },
  ) => void
}

/**
 * Returns the ranges of offsets that are missing at the start and at the end of a log. An entry is
 * undefined if none are.
 */
export function atBothEnds(missing: MissingOffsets): readonly (Absence | undefined)[] {
  return [missing.atStart(), missing.atEnd()]
}

/** The positional argument of a command that takes any number of partitions. */
export const partitionArgs = {
  dir: Args.string({
    description: 'One or more partition directories or log directories.',
    required: true,
    ignoreStdin: true,
  }),
}

/**
 * A read-only command over partitions. `--json` prints the result itself for one partition
 * directory, and a list of named results for a log directory or several paths. The shape therefore
 * depends on the command line, and not on how many partitions are found.
 *
 * `R` is the result of one partition, `Named` is an entry of the list, and `OfCluster` is the
 * result for a running cluster if that has another shape.
 */
export abstract class PartitionsCommand<R, Named, OfCluster = never> extends ReadingCommand<
  R | readonly (Named | PartitionError)[] | OfCluster
> {
  static override enableJsonFlag = true
  static override strict = false
  static override args: Interfaces.ArgInput = partitionArgs
  static override flags = topicFlags

  protected override readonly showsAllReplicas = true
  /**
   * Whether segment files of one log that the user names one by one get a single result, instead of
   * one each.
   */
  protected readonly joinsFiles: boolean = false

  /**
   * Inspects each partition in turn, and reports its damage and its lost offsets. In a list, a
   * failing partition does not stop the others.
   */
  protected async outcomes<F extends Inspected<R>>(
    source: Source,
    {
      inspect,
      faultOf = ({ damage }) => damage?.message,
      absences = atBothEnds,
      onFound,
    }: Inspection<F>,
  ): Promise<readonly InspectedPartition<R>[]> {
    const outcomes: InspectedPartition<R>[] = []
    // The survey reports what the named paths do not hold, as an omission or a note
    // (sources/locate/survey.ts).
    survey(source, 'offsets')
    const all = source.partitions({ joinsFiles: this.joinsFiles })
    const nameOf = rowNamer(
      source,
      all.map(({ displayPath }) => displayPath),
    )
    const rows = all.map((path) => ({ ...nameOf(path.displayPath), partition: path.name, path }))
    for (const { path: partition, ...row } of labelled(rows)) {
      const name = { ...row, partition: partition.name }
      try {
        // The inspection and the search for missing offsets see one listing of the partition's
        // files. Both are repeated if `faultOf` finds a fault and a broker has changed the files
        // meanwhile.
        const { found, absent } = await waitOnListing(
          partition,
          async (listed) => {
            const found = await inspect(listed)
            const absent = readOrOmit(source.omissions.add, () =>
              // `sound` is the log as the inspection's fast path has opened it, whose
              // `MissingOffsets` can be reused.
              absences(found.sound?.missing ?? new MissingOffsets(listed), found),
            )
            return { found, absent }
          },
          ({ found }) => faultOf(found),
        )
        const { result, damage } = found
        onFound?.(found, { partition, label: row.partition, count: all.length })
        outcomes.push({ ...name, result })
        if (damage !== undefined) this.reportError(damage)
        reportAbsences(source.omissions, partition, absent ?? [])
      } catch (error) {
        // A partition that a broker deletes while a list is being read is left out with a note.
        if (error instanceof PartitionDeletedError && source.isList) this.note(error.message)
        else outcomes.push({ ...name, ...this.failed(partition.name, error, source.isList) })
      }
    }
    return outcomes
  }

  /**
   * Handles the error of one partition. In a list it is reported and returned as an entry, and for
   * a single partition it is thrown.
   */
  protected failed(partition: string, error: unknown, isList: boolean): PartitionError {
    if (!isList) throw error
    return this.partitionError(partition, error)
  }

  /**
   * Builds the value that `run()` returns: the only result for a single partition, and otherwise
   * the list, whose entries `named` makes.
   */
  protected resultOf(
    { isList }: Source,
    outcomes: readonly InspectedPartition<R>[],
    named: (name: RowName, result: R) => Named,
  ): R | readonly (Named | PartitionError)[] {
    const [only] = outcomes
    if (!isList && only !== undefined && 'result' in only) return only.result
    return outcomes.map((outcome) => {
      if ('error' in outcome) return outcome
      const { result, ...name } = outcome
      return named(name, result)
    })
  }

  /**
   * Prints the text of each result. If there are several partitions, each gets a heading with its
   * name.
   */
  protected printEach(
    outcomes: readonly InspectedPartition<R>[],
    text: (result: R) => string,
  ): void {
    const parts = labelled(outcomes).flatMap((outcome) => {
      if ('error' in outcome) return []
      const body = text(outcome.result)
      return [outcomes.length > 1 ? `==> ${escapeLine(outcome.partition)} <==\n${body}` : body]
    })
    if (parts.length > 0) this.print(parts.join('\n'))
  }
}
