import { Args, type Interfaces } from '@oclif/core'
import type { Absence } from '../../sources/locate/absence.ts'
import type { MissingOffsets } from '../../sources/locate/missing-offsets.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { Inspected } from '../../operations/summary/inspect.ts'
import { topicFlags } from '../flags/topic.ts'
import { ReadingCommand } from './reading-command.ts'
import { escapeLine } from '../../base/text/escape.ts'
import type { ErrorJson, PartitionError } from '../../sources/error-json.ts'
import { labelled, type RowName, rowNamer } from '../../operations/summary/row-names.ts'

/** The result of one partition, or why it has none. */
export type PartitionOutcome<R> = RowName & ({ readonly result: R } | { readonly error: ErrorJson })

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
  static override flags = topicFlags

  protected override readonly showsAllReplicas = true

  /**
   * Asks each partition in turn. In a list, a failing partition does not stop the others.
   * @param absences the missing offsets that bear on a result; by default those at the two ends of the log
   */
  protected async outcomes(
    source: Source,
    ask: (
      partition: PartitionPath,
      label: string,
      count: number,
    ) => Inspected<R> | Promise<Inspected<R>>,
    absences: (missing: MissingOffsets, found: Inspected<R>) => readonly (Absence | undefined)[] = (
      missing,
    ) => [missing.atStart(), missing.atEnd()],
  ): Promise<readonly PartitionOutcome<R>[]> {
    const outcomes: PartitionOutcome<R>[] = []
    source.noteDamage()
    source.noteAbsent()
    const all = source.partitions()
    source.checkLostLogs()
    const nameOf = rowNamer(
      source,
      all.map(({ shown }) => shown),
    )
    const rows = all.map((path) => ({ ...nameOf(path.shown), partition: path.name, path }))
    for (const { path: partition, ...row } of labelled(rows)) {
      const name = { ...row, partition: partition.name }
      try {
        const found = await ask(partition, row.partition, all.length)
        const { result, damage } = found
        outcomes.push({ ...name, result })
        if (damage !== undefined) this.reportError(damage)
        source.losses.check(partition, (missing) => absences(missing, found), found.sound?.missing)
      } catch (error) {
        outcomes.push({ ...name, ...this.failed(partition.name, error, source.isList) })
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
