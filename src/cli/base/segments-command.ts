import { Args } from '@oclif/core'
import { dirname, resolve } from 'node:path'
import type { KafkatsError } from '../../errors.ts'
import type { SegmentFiles } from '../../operations/locate/segment-files.ts'
import { ReadingCommand } from './reading-command.ts'

/** The segments that a command line names. */
export interface NamedSegments {
  readonly segments: readonly SegmentFiles[]
  /** A log directory or several paths were named, however many partitions they hold. */
  readonly isList: boolean
}

/**
 * A read-only command that sums up segments. `--json` prints the result itself for one partition directory or file, and a
 * list of results for a log directory or several paths: the shape depends on what is named, not on what is found.
 */
export abstract class SegmentsCommand<R, Named> extends ReadingCommand<R | readonly Named[]> {
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    path: Args.string({
      description: 'One or more partition directories, segment files or log directories.',
      required: true,
      ignoreStdin: true,
    }),
  }

  /** Index files whose log is gone are not segments. */
  protected segmentsOf(
    paths: readonly string[],
    find: (path: string) => readonly SegmentFiles[],
    hasLog: (segment: SegmentFiles) => boolean,
  ): NamedSegments {
    const found = paths.flatMap(find)
    this.noteLeftOut(paths)
    const [path = ''] = paths
    const own = [resolve(path), dirname(resolve(path))]
    const isList = paths.length > 1 || found.some(({ folder }) => !own.includes(resolve(folder)))
    return { segments: found.filter(hasLog), isList }
  }

  /** Prints each result, then what was damaged; returns what `--json` prints. */
  protected finish(
    named: readonly Named[],
    options: {
      readonly isList: boolean
      readonly errors: readonly KafkatsError[]
      readonly text: (result: Named) => string
      /** Of several; by default the texts one after the other. */
      readonly overview?: (results: readonly Named[]) => string
      readonly single: (result: Named) => R
    },
  ): R | readonly Named[] {
    const { isList, overview = (all) => all.map(options.text).join('\n') } = options
    this.print(isList ? overview(named) : named.map(options.text).join('\n'))
    for (const error of options.errors) this.reportError(error)
    const [only] = named
    return isList || only === undefined ? named : options.single(only)
  }
}
