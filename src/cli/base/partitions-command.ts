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
} from '../../sources/locate/live-partition.ts'
import { reportAbsences } from '../../sources/losses/loss-report.ts'
import { survey } from '../../sources/locate/survey.ts'
import { readOrOmit } from '../../sources/omission.ts'

/** The result of one partition, or why it has none. */
export type PartitionOutcome<R> = RowName & ({ readonly result: R } | { readonly error: ErrorJson })

/** What a command does with each partition. */
interface Inspection<F> {
  /** It is repeated if a broker changes the partition meanwhile, so it must print nothing. */
  readonly inspect: (partition: PartitionPath) => F | Promise<F>
  /** What a change may have caused, so that the inspection is repeated after one; by default its damage. */
  readonly faultOf?: FaultOf<F>
  /** The missing offsets that bear on a result; by default those at the two ends of the log. */
  readonly absences?: (missing: MissingOffsets, found: F) => readonly (Absence | undefined)[]
  /** @param row.count of all partitions */
  readonly onFound?: (
    found: F,
    row: { readonly partition: PartitionPath; readonly label: string; readonly count: number },
  ) => void
}

export function atBothEnds(missing: MissingOffsets): readonly (Absence | undefined)[] {
  return [missing.atStart(), missing.atEnd()]
}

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
export abstract class PartitionsCommand<R, Named, OfCluster = never> extends ReadingCommand<
  R | readonly (Named | PartitionError)[] | OfCluster
> {
  static override enableJsonFlag = true
  static override strict = false
  static override args: Interfaces.ArgInput = partitionArgs
  static override flags = topicFlags

  protected override readonly showsAllReplicas = true
  /** Whether the named files of one log get one result, and not one each. */
  protected readonly joinsFiles: boolean = false

  /** Asks each partition in turn. In a list, a failing partition does not stop the others. */
  protected async outcomes<F extends Inspected<R>>(
    source: Source,
    {
      inspect,
      faultOf = ({ damage }) => damage?.message,
      absences = atBothEnds,
      onFound,
    }: Inspection<F>,
  ): Promise<readonly PartitionOutcome<R>[]> {
    const outcomes: PartitionOutcome<R>[] = []
    survey(source, 'offsets')
    const all = source.partitions({ joinsFiles: this.joinsFiles })
    const nameOf = rowNamer(
      source,
      all.map(({ shown }) => shown),
    )
    const rows = all.map((path) => ({ ...nameOf(path.shown), partition: path.name, path }))
    for (const { path: partition, ...row } of labelled(rows)) {
      const name = { ...row, partition: partition.name }
      try {
        const { found, absent } = await waitOnListing(
          partition,
          async (listed) => {
            const found = await inspect(listed)
            const absent = readOrOmit(source.omissions.add, () =>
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
        if (error instanceof PartitionDeletedError && source.isList) this.note(error.message)
        else outcomes.push({ ...name, ...this.failed(partition.name, error, source.isList) })
      }
    }
    return outcomes
  }

  /** Reports the error of a partition in a list, and throws that of a single one. */
  protected failed(partition: string, error: unknown, isList: boolean): PartitionError {
    if (!isList) throw error
    return this.partitionError(partition, error)
  }

  /** What `run()` returns. */
  protected resultOf(
    { isList }: Source,
    outcomes: readonly PartitionOutcome<R>[],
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

  /** Prints a text for each partition; in a list, under its name. */
  protected printEach(outcomes: readonly PartitionOutcome<R>[], text: (result: R) => string): void {
    const parts = labelled(outcomes).flatMap((outcome) => {
      if ('error' in outcome) return []
      const body = text(outcome.result)
      return [outcomes.length > 1 ? `==> ${escapeLine(outcome.partition)} <==\n${body}` : body]
    })
    if (parts.length > 0) this.print(parts.join('\n'))
  }
}
