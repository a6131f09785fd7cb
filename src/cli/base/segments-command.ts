import { Args } from '@oclif/core'
import type { SegmentSummaries } from '../../operations/summary/named-segments.ts'
import { topicFlags } from '../flags/topic.ts'
import { ReadingCommand } from './reading-command.ts'
import { labelled, type RowName } from '../../operations/summary/row-names.ts'

/**
 * The base class of `segments` and `stats`, which are read-only and summarize segments. `--json`
 * prints the result itself for one partition directory or file, and a list of results for a log
 * directory or several paths. The shape therefore depends on the command line, and not on how many
 * partitions are found.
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

  /**
   * Prints the results, and then the errors about damage. Returns the value that `--json` prints,
   * which `options.single` makes if one partition or file was named.
   */
  protected finish(
    { results: named, isList, errors }: SegmentSummaries<Named>,
    options: {
      readonly text: (result: Named) => string
      /** Renders a list of results. The default joins the `text` of each. */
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
