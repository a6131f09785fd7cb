import type { Interfaces } from '@oclif/core'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { type ChosenRecords, valueFor } from '../operations/copy/chosen-records.ts'
import type { SentPartition } from '../operations/copy/sent-offsets.ts'
import { formatTime } from '../render/format.ts'
import type { PartitionName } from '../read/partition/listing-pass.ts'
import type { CopyFlags } from './flags/copy.ts'
import { parseTime } from './flags/parse.ts'

/**
 * Builds the command line that continues a `copy --topic` into a cluster that has ended early. The
 * new command sends only the remaining records, and ends where the first would have ended.
 *
 * Returns undefined if no records remain, or if there are several source partitions and their
 * numbers do not tell them apart.
 *
 * @param reached how far the copy has come in each source partition
 * @param partitioner the partitioner that the first run has used, or undefined if a second run
 * would choose the same by itself
 */
export function resumeCommandOf(
  { raw, flags }: Pick<Interfaces.ParserOutput, 'raw'> & { readonly flags: CopyFlags },
  reached: ReadonlyMap<PartitionName, SentPartition>,
  records: Pick<ChosenRecords, 'endOf'>,
  partitioner: string | undefined,
): string | undefined {
  const sent = [...reached].map(([source, each]) => ({ ...each, number: source.partition }))
  // A partition whose `nextOffset` is null has no selected record left.
  const unfinishedPartitions = sent.filter(({ nextOffset }) => nextOffset !== null)
  const numbers = new Set(sent.map(({ number }) => number))
  // Lists such as 0:120,1:98 name partitions by number, so the numbers must be distinct. A log that
  // is not named like a partition has the number -1.
  const isNumbered = numbers.size === sent.length && !numbers.has(-1)
  if (unfinishedPartitions.length === 0 || (!isNumbered && sent.length > 1)) return undefined
  // This builds the value of a flag for the unfinished partitions: a list of PARTITION:VALUE, or
  // the plain value for a single log without a number.
  const listOf = (
    valueOf: (each: (typeof sent)[number]) => bigint | number | string | null | undefined,
  ): string =>
    unfinishedPartitions
      .flatMap((each) => {
        const value = valueOf(each) ?? undefined
        return value === undefined ? [] : isNumbered ? `${each.number}:${value}` : value
      })
      .join()
  const remainingLimit = (most: number | undefined, count: number): number | undefined =>
    most && most - count
  const sentCount = sent.reduce((sum, each) => sum + each.records, 0)
  // These flags replace those of the first run. An undefined or empty value removes the flag.
  const replacedFlags: Readonly<Record<string, string | undefined>> = {
    partitioner: flags.partition === undefined ? partitioner : undefined,
    last: undefined,
    'max-messages': remainingLimit(flags['max-messages'], sentCount)?.toString(),
    'max-records': listOf((it) =>
      remainingLimit(valueFor(flags['max-records'], it.number), it.records),
    ),
    // A partition that has not had its turn is at offset 0, and its log may start later.
    offset: listOf(({ nextOffset }) => (nextOffset === 0n ? 'earliest' : nextOffset)),
    'until-offset': listOf(({ number }) => records.endOf(number)),
  }
  const keptWords = raw.flatMap((token) => {
    if (token.type === 'arg') return token.input
    const { flag, input } = token
    const value: unknown = flags[flag as keyof CopyFlags]
    if (flag in replacedFlags) return []
    if (typeof value === 'boolean') return `--${flag}`
    // A relative time such as -1h would mean another instant in the second run, so it is replaced
    // by the absolute time.
    const isRelative =
      flag.endsWith('timestamp') &&
      typeof value === 'bigint' &&
      parseTime(input, () => 0n) !== value
    return [`--${flag}`, isRelative ? formatTime(value) : input]
  })
  const changedWords = Object.entries(replacedFlags).flatMap(([name, value]) =>
    value ? [`--${name}`, value] : [],
  )
  return ['kafkats', 'copy', ...keptWords, ...changedWords].map(shellQuoted).join(' ')
}
