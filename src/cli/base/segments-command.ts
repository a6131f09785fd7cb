import { Args } from '@oclif/core'
import type { SegmentSummaries } from '../../operations/summary/named-segments.ts'
import { topicFlags } from '../flags/topic.ts'
import { ReadingCommand } from './reading-command.ts'
import { labelled, type RowName } from '../../operations/summary/row-names.ts'

/**
 * A read-only command that sums up segments. `--json` prints the result itself for one partition directory or file, and a
 * list of results for a log directory or several paths: the shape depends on what is named, not on what is found.
 */
export abstract class SegmentsCommand<R, Named extends RowName> extends ReadingCommand<
  R | readonly Named[]
> {
  static override enableJsonFlag = true
  static override strict = false
  static override flags = topicFlags
  static override args = {
    path: Args.string({
      description: 'One or more partition directories, segment files or log directories.',
      required: true,
      ignoreStdin: true,
    }),
  }

  protected override readonly showsAllReplicas = true

  /** Prints each result, then what was damaged; returns what `--json` prints. */
  protected finish(
    { results: named, isList, errors }: SegmentSummaries<Named>,
    options: {
      readonly text: (result: Named) => string
      /** Of several; by default the texts one after the other. */
      readonly overview?: (results: readonly Named[]) => string
      readonly single: (result: Named) => R
    },
  ): R | readonly Named[] {
    const { overview = (all) => all.map(options.text).join('\n') } = options
    this.print(isList ? overview(labelled(named)) : named.map(options.text).join('\n'))
    for (const error of errors) this.reportError(error)
    const [only] = named
    return isList || only === undefined ? named : options.single(only)
  }
}
