import { Flags } from '@oclif/core'
import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { encodingFlags, encodingsOf } from '../cli/flags/common.ts'
import { filterFlags, filterOf } from '../cli/flags/filter.ts'
import { parseOffset } from '../cli/flags/parse.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import { InvalidArgumentError } from '../errors.ts'
import {
  erasePartition,
  type EraseResult,
  type OffsetRange,
  refuseErasure,
} from '../operations/repair/erase.ts'
import { erasureText } from '../render/repair/erasure.ts'

export default class Erase extends PartitionRepairCommand<EraseResult> {
  static override summary = 'Remove particular records, and keep all other offsets.'
  static override description = `Removes the records that match --offset and all filters, such as a message that \
crashes its consumers, or the data of one person. Run "kafkats read" with the same filters to see the records \
first. Aborted records and those below the log start offset are erased too, but transaction markers never are.

The affected segments are rewritten as in compaction, including the active one. All other records keep their \
offsets, and the log end, producers, transactions and leader epochs are unchanged. If no record matches, nothing is \
changed and the exit status is 0.

The old segments are backed up in kafkats-cut-TIME inside the partition directory, and "kafkats restore" puts them \
back. That backup still holds the records, unless you give --no-backup. Brokers do not replicate an erasure, so \
each replica needs the same command. A topic with tiered storage is refused.`
  static override examples = [
    {
      description: 'Show what one offset and a range would remove.',
      command: '<%= config.bin %> erase data/orders-0 --offset 17 --offset 40-45 --dry-run',
    },
    {
      description: 'Remove all records of a key for good.',
      command: '<%= config.bin %> erase data/payments-0 --key customer-38 --no-backup',
    },
  ]
  static override flags = {
    offset: Flags.string({
      summary: 'Select only records at these offsets; a range includes both ends. Repeatable.',
      helpValue: 'N[-M][,…]',
      helpGroup: 'FILTER',
      multiple: true,
      multipleNonGreedy: true,
    }),
    ...filterFlags,
    ...encodingFlags,
    ...cutFlags,
  }

  override async run(): Promise<EraseResult> {
    const { args, flags } = await this.parse(Erase)
    const selection = {
      offsets: (flags.offset ?? []).flatMap((text) => text.split(',')).map(parseRange),
      filter: filterOf(flags, encodingsOf(flags)),
    }
    return this.repairOne(args.dir, flags, {
      refuse: refuseErasure,
      // Agreeing to an erasure is not agreeing to lose the valid records that follow damage.
      repair: (target, options) =>
        erasePartition(target, selection, { ...options, acceptLoss: flags['accept-loss'] }),
      removesRecords: ({ recordsErased }) => recordsErased > 0,
      text: erasureText,
    })
  }
}

/** `17`, `40-45` or `40..45`. */
function parseRange(text: string): OffsetRange {
  const [, first = text, last = first] = /^(.+?)(?:-|\.\.)(.+)$/.exec(text.trim()) ?? []
  const range = { firstOffset: parseOffset(first), lastOffset: parseOffset(last) }
  if (range.firstOffset <= range.lastOffset) return range
  throw new InvalidArgumentError(`the range ${text} ends before it begins`, {
    hint: `give the lower offset first: ${last}-${first}`,
  })
}
