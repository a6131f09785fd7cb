/** Decides how the `read` command shows its records and its progress on the terminal. */
import { InvalidArgumentError } from '../base/errors.ts'
import type { OrderedPartitions } from '../operations/read/run.ts'
import { partitionFormat, type PrintJob } from '../render/record-format.ts'
import type { RecordRequest } from './base/records-command.ts'
import { internalChoiceOf } from './flags/decoder.ts'
import type { ProgressOptions } from './progress.ts'
import { isStdoutPiped } from './read-progress.ts'
import { RecordPrinter } from './record-printer.ts'

interface OutputFlags {
  readonly format: PrintJob['format'] | undefined
  readonly template: string | undefined
  readonly decoder: Parameters<typeof internalChoiceOf>[0]
  readonly count: boolean
  readonly follow: boolean
  readonly 'latest-per-key': boolean
  readonly timestamp: unknown
  readonly 'until-timestamp': unknown
}

/**
 * Returns the format that the flags ask for, as plain data that a worker thread can get too. Throws
 * InvalidArgumentError for an invalid template, so that nothing is read in vain.
 */
export function printJobOf(
  flags: OutputFlags,
  { source, target, options }: RecordRequest,
): PrintJob {
  const format = flags.format ?? (flags.template === undefined ? 'text' : 'template')
  if (target !== undefined && format === 'batches')
    throw new InvalidArgumentError('--format batches shows files, which a cluster does not')
  const job: PrintJob = {
    kind: 'print',
    format,
    template: flags.template,
    encodings: options.encodings,
    decoder: internalChoiceOf(flags.decoder),
    isFiltered:
      flags['latest-per-key'] ||
      (options.selection.filter ?? flags.timestamp ?? flags['until-timestamp']) !== undefined,
    isLabelled: format !== 'text' && source.isList,
  }
  // The format is built once for no partition, only to throw now if the template is invalid.
  partitionFormat(job, { name: '', topic: '', partition: 0 })
  return job
}

/**
 * Returns the progress line of a read. On a terminal, records that keep coming show progress
 * themselves, and a record that does not end its line would be drawn over.
 */
export function readProgressOf(flags: OutputFlags, { isFiltered }: PrintJob): ProgressOptions {
  // On a terminal, the line is shown only for a filtered read whose records end their lines.
  // Otherwise it is shown unless stdout is a pipe, whose reader may print to the same terminal.
  const hasRoom = process.stdout.isTTY
    ? isFiltered && /(\\n|\n)$/.test(flags.template ?? '\n')
    : !isStdoutPiped()
  return {
    text: flags.count ? 'Counting' : 'Reading',
    isHidden: flags.follow || !(flags.count || hasRoom),
  }
}

/**
 * Prints the records on stdout. The text format names each partition in a heading, or on every line
 * if partitions are merged.
 */
export async function printRecords(
  { sources, layout, isAdded, wait }: OrderedPartitions,
  job: PrintJob,
  options: RecordRequest['options'],
): Promise<void> {
  const { format } = job
  if (layout === 'merged' && format === 'batches')
    throw new InvalidArgumentError('--format batches shows one partition after the other')
  const isLabelled = (name: string): boolean =>
    format === 'text' ? layout === 'merged' || isAdded(name) : job.isLabelled
  const printer = new RecordPrinter({
    ...options,
    content: format === 'text' ? 'text' : format === 'template' ? 'raw' : 'data',
    headings: layout === 'in-turn' && format === 'text',
    job,
    wait,
    formatOf: (source) => partitionFormat({ ...job, isLabelled: isLabelled(source.name) }, source),
  })
  await printer.print(sources)
}
