import { Args, Flags } from '@oclif/core'
import { RepairCommand } from '../cli/base/repair-command.ts'
import { encodingFlags, encodingsOf, timeFlag } from '../cli/flags/common.ts'
import { filterFlags, recordFilterOf } from '../cli/flags/filter.ts'
import { parseOffset } from '../cli/flags/parse.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import { emptyError } from '../cli/flags/value-roles.ts'
import { severalTopicFlags } from '../cli/flags/topic.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { decodingOf } from '../formats/decode/decoding.ts'
import {
  type EraseResult,
  type PartitionErasure,
  prepareErasures,
} from '../operations/erase/run.ts'
import { remainingErrors } from '../operations/erase/remaining-copies.ts'
import { erasureText } from '../render/repair/erasure.ts'
import { pairDecoderFlag } from '../cli/flags/decoder.ts'
import { decoderFlags, decodingOptionsOf } from '../cli/flags/value-decoder.ts'
import { asksFirst } from '../cli/question.ts'
import {
  runOnEachPartition,
  oneOrList,
  type OneOrList,
} from '../operations/repair/each-partition.ts'
import { topicTargets } from '../operations/repair/target.ts'
import { termsOf } from '../read/where/condition-terms.ts'
import type { WhereCondition } from '../read/where/condition-syntax.ts'
import { ensureAccepted } from '../operations/repair/planned-losses.ts'
import { earlierPartitions, retiredDirsWithoutTarget } from '../operations/erase/retired-dirs.ts'
import { TopicSelection } from '../sources/locate/topic-selection.ts'
import { survey } from '../sources/locate/survey.ts'
import type { OffsetRange } from '../operations/offset-range.ts'

export default class Erase extends RepairCommand<OneOrList<EraseResult>> {
  static override summary = 'Remove particular records, and keep all other offsets.'
  static override description = `Removes the records that match --offset and all filters, such as a message that \
crashes its consumers, or the data of one person. Run "kafkats read" with the same filters to see the records first. \
Aborted records and those below the log start offset are erased too, but transaction markers never are. An expression \
in --topic leaves out the internal topics. All partitions are searched before the first is changed.

The affected segments are rewritten as in compaction, including the active one. All other records keep their \
offsets, and the log end, producers, leader epochs and the outcomes of transactions are unchanged. For a compacted \
topic, the command names the keys whose older value becomes current again. \
If no record matches, nothing is changed.

The old segments are backed up in kafkats-cut-TIME inside the partition directory, and "kafkats restore" puts them \
back. With --no-backup, the older backups and other copies of segments in that directory are searched too, and so are the \
backups below a --backup-dir and the partition's -stray, -delete and -future directories. If they have such records, the command names them and exits \
with 1. In a mirror, --topic also erases from the earlier copies of the topics. Brokers do not replicate an \
erasure, so each replica needs the same command. A topic with tiered storage is refused.`
  static override examples = [
    {
      description: 'Show what one offset and a range would remove.',
      command: '<%= config.bin %> erase data/orders-0 --offset 17 --offset 40-45 --dry-run',
    },
    {
      description: 'Remove all records of a key from a topic for good.',
      command: '<%= config.bin %> erase data --topic payments --key customer-38 --no-backup',
    },
    {
      description: 'Show where all topics have that key.',
      command: "<%= config.bin %> erase data --topic '.*' --key customer-38 --dry-run",
    },
  ]
  static override strict = false
  static override args = {
    dir: Args.string({
      description: 'A partition directory, or a log directory with --topic; repeatable.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    ...severalTopicFlags,
    offset: Flags.string({
      summary: 'Select only records at these offsets; a range includes both ends. Repeatable.',
      helpValue: 'N[-M][,…]',
      helpGroup: 'FILTER',
      multiple: true,
      multipleNonGreedy: true,
    }),
    ...filterFlags,
    timestamp: timeFlag({
      summary: 'Select only records whose timestamp is TIME or later.',
      helpGroup: 'FILTER',
    }),
    'until-timestamp': timeFlag({
      summary: 'Select only records whose timestamp is before TIME.',
      helpGroup: 'FILTER',
    }),
    decoder: pairDecoderFlag,
    ...decoderFlags,
    ...encodingFlags,
    ...cutFlags,
  }

  override async run(): Promise<OneOrList<EraseResult>> {
    const { argv, flags } = await this.parse(Erase)
    const paths = argv as string[]
    const selection = {
      offsets: (flags.offset ?? []).flatMap((text) => text.split(',')).map(parseRange),
      filter: recordFilterOf(flags, encodingsOf(flags)),
      startTimestamp: flags.timestamp,
      endTimestamp: flags['until-timestamp'],
    }
    if (selection.filter?.options.conditions.some(hasEmptyPattern) === true)
      throw emptyError('a pattern of --where', 'pattern')

    // --yes agrees only to the erasure. It must not also accept that recovery removes the valid
    // records that follow damage.
    const options = { ...this.optionsOf(flags), acceptsCut: false }
    const topics = flags.topic && (await TopicSelection.of(flags.topic))
    const source = this.sourceOf(
      paths,
      { topics, partition: flags.partition, takesFreeLogs: true },
      options,
    )
    const own = topicTargets(source)
    // These are the earlier copies of the topics that a mirror has set aside.
    const earlier = earlierPartitions(source, selection.offsets.length > 0)
    const targets = [...new Map([...own, ...earlier].map((each) => [each.dir, each])).values()]
    // The survey finds the selected partitions and replicas that the paths do not hold. `refuse`
    // then throws, so that an erasure is not silently incomplete.
    survey(source, 'erased', {
      needs: [{ isNeeded: (it) => it.location.kind === 'other-directory' && source.chooses(it) }],
      needsEveryReplica: true,
      takesEarlier: true,
      otherwise: 'to erase only from some partitions, name their directories',
    })
    source.omissions.refuse()
    const onNote = (text: string): void => this.note(text)
    const reading = { decoding: await decodingOf(decodingOptionsOf(flags), onNote), onNote }
    // Retired directories are those that end in -stray, -delete or -future, which may still have
    // copies of the records.
    const retired = retiredDirsWithoutTarget(source, targets)
    const erasures = await prepareErasures(targets, selection, options, {
      ...reading,
      retiredDirs: retired,
    })
    const layout = this.layoutOf(flags)
    const asks = asksFirst(flags)
    // All partitions are rehearsed first, so that the user sees the whole plan, and a refusal comes
    // before the first change.
    if (!options.dryRun && (asks || erasures.length > 1)) {
      const plans = erasures.map((it) => this.consequences.addTo(it.erase({ dryRun: true }), it))
      ensureAccepted(plans, options)
      const isAny = plans.some(({ recordsErased }) => recordsErased > 0)
      if (asks && isAny && !(await this.confirms(erasureText(plans, layout))))
        return oneOrList(paths, targets, plans)
    }
    const done: EraseResult[] = []
    const erase = (erasure: PartitionErasure): EraseResult => {
      const result = this.consequences.addTo(erasure.erase(options), erasure)
      done.push(result)
      return result
    }
    try {
      return await this.printFailures((observers) =>
        runOnEachPartition(paths, erasures, erase, observers),
      )
    } finally {
      if (done.length > 0) this.print(erasureText(done, layout))
      if (options.dryRun) this.reportRefusal(() => ensureAccepted(done, options))
      for (const { partition, remainingCopies = [] } of done)
        for (const error of remainingErrors(partition, remainingCopies)) this.reportError(error)
    }
  }
}

function hasEmptyPattern({ expression }: WhereCondition): boolean {
  return termsOf(expression).some(
    ({ comparison }) =>
      comparison.kind === '~' && comparison.pattern.source === new RegExp('').source,
  )
}

/** Parses a value of `--offset`: `17`, `40-45` or `40..45`. Both ends are included. */
function parseRange(text: string): OffsetRange {
  const [, first = text, last = first] = /^(.+?)(?:-|\.\.)(.+)$/.exec(text.trim()) ?? []
  const range = { firstOffset: parseOffset(first), lastOffset: parseOffset(last) }
  if (range.firstOffset <= range.lastOffset) return range
  throw new InvalidArgumentError(`the range ${text} ends before it begins`, {
    hint: `give the lower offset first: ${last}-${first}`,
  })
}
