/**
 * Looks for mistakes in the filters of the `erase` command, after the search and before any change.
 * A mistaken filter would erase the wrong records, or leave records that must go.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { Decoding } from '../../read/decoding.ts'
import type { RecordFilter } from '../../read/filter/record-filter.ts'
import { HINT_SAMPLE_RECORDS } from '../../read/filter/hinted-source.ts'
import { type EraseFacts, refuseMistakes } from '../../read/mistaken-conditions/check.ts'
import {
  conditionFilterOf,
  proofSearchesOf,
} from '../../read/mistaken-conditions/proof-searches.ts'
import { findUntried, refuseUnparsed } from '../../read/mistaken-conditions/unparsed.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { WrongRecordsError } from '../../read/wrong-records-error.ts'
import { isValidTopicName } from '../../storage/index.ts'
import { checkSelectingAll } from './selects-all.ts'
import { refuseSecondKeyForm, refuseUncomparedKeys } from './keys.ts'
import { type EraseSelection, searchOf } from './search.ts'
import type { OffsetSet } from '../repair/offset-set.ts'

/** The offsets that would be erased from each partition. */
type Selected = ReadonlyMap<PartitionSource, OffsetSet>

type Refusal = InvalidArgumentError | WrongRecordsError

interface FilterFindings {
  /**
   * The partitions in which `--where` could not be applied, because no value in the selected range
   * is JSON.
   */
  readonly unparsed: ReadonlySet<PartitionSource>
  /**
   * Notes for the user about the topics that would lose every record, and those that may need a
   * decoder.
   */
  readonly notes: readonly string[]
}

/**
 * Checks the filters against the records of all topics together, and of each topic by itself. The
 * second check is needed because `status != paid` would empty a topic without that field, and `id =
 * '5'` would miss the records of a topic whose ids are numbers.
 *
 * Throws as {@link refuseUnparsed}, {@link refuseUncomparedKeys}, {@link refuseSecondKeyForm},
 * {@link checkSelectingAll} and {@link refuseMistakes} do.
 */
export async function checkFilters(
  selected: Selected,
  selection: EraseSelection,
  decoding: Decoding,
): Promise<FilterFindings> {
  const { filter } = selection
  const topics = Map.groupBy(selected, ([{ topic }]) => topic)
  const isPart = topics.size > 1
  const refusals = new Map<string, Refusal>()
  // If there are several topics (`isPart`), a refusal is recorded instead of thrown, so that the
  // error can name all refused topics. A refused topic skips the later checks.
  const forEachTopic = async (
    check: (own: Selected, topic: string) => Promise<void>,
  ): Promise<void> => {
    for (const [topic, own] of topics) {
      if (refusals.has(topic)) continue
      try {
        await check(new Map(own), topic)
      } catch (error) {
        const isRefusal =
          error instanceof InvalidArgumentError || error instanceof WrongRecordsError
        if (!isPart || !isRefusal) throw error
        refusals.set(topic, error)
      }
    }
  }

  const unparsed = new Set<PartitionSource>()
  if (filter?.hasUnparsed === true) {
    await forEachTopic(async (own) => {
      const sources = [...own.keys()]
      await refuseUnparsed(filter, {
        selected: searchOf(sources, selection),
        all: searchOf(sources, { offsets: [] }),
        decoding,
        outcome: ', so nothing was changed',
      })
      for (const source of sources)
        if (await findUntried(filter, searchOf([source], selection))) unparsed.add(source)
    })
  }
  // The check of all topics together is skipped if one was refused, because a topic that cannot be
  // searched may be the one that shows a condition to be right.
  if (isPart && refusals.size === 0)
    await refuseMistakesIn(selected, selection, { selectsAll: false })
  const notes: string[] = []
  const unmatchedTopics = new Map<string, PartitionSource[]>()
  await forEachTopic(async (own, topic) => {
    const hasMatches = own.values().some(({ runCount }) => runCount > 0)
    if (!hasMatches) unmatchedTopics.set(topic, [...own.keys()])
    const refuseMissedKeys = hasMatches ? refuseSecondKeyForm : refuseUncomparedKeys
    if (!isKafkaInternalTopic(topic)) await refuseMissedKeys([...own.keys()], selection)
    const note = hasMatches ? await checkSelectingAll(own, selection) : undefined
    await refuseMistakesIn(own, selection, { selectsAll: note !== undefined, isPart })
    if (note !== undefined) notes.push(isPart ? `in ${topic}, ${note}` : note)
  })
  const [first] = refusals
  if (first !== undefined) {
    const others = [...topics.keys()].filter((topic) => !refusals.has(topic))
    throw inTopic(...first, adviceAfterRefusal([...refusals.keys()].sort(), others.sort()))
  }
  // The search itself suggests a decoder only if it has selected nothing at all, so the other case
  // is handled here.
  if (filter?.outcome.hasSelected === true)
    notes.push(...(await decoderNotes(unmatchedTopics, filter, decoding)))
  return { unparsed, notes }
}

/**
 * Returns one note for each decoder of values or headers that the first records of these topics
 * seem to need.
 */
async function decoderNotes(
  topics: ReadonlyMap<string, readonly PartitionSource[]>,
  filter: RecordFilter,
  decoding: Decoding,
): Promise<string[]> {
  const { options } = filter.without({ key: true, value: false }) ?? {}
  if (options === undefined) return []
  const hints: { readonly topic: string; readonly hint: string }[] = []
  for (const [topic, sources] of topics) {
    if (isKafkaInternalTopic(topic)) continue
    let left = HINT_SAMPLE_RECORDS
    const found = await searchOf(sources, { offsets: [] })(conditionFilterOf([]), {
      accepts: ({ record }) => --left === 0 || decoding.hintFor(record, options) !== undefined,
    })
    const hint = found && decoding.hintFor(found.record, options)
    if (hint !== undefined) hints.push({ topic, hint })
  }
  return [...Map.groupBy(hints, ({ hint }) => hint)].map(([hint, own]) => {
    const names = namesText(own.map(({ topic }) => topic))
    return `no record of ${names} matches, but ${own.length === 1 ? 'it' : 'each'} ${hint}`
  })
}

async function refuseMistakesIn(
  selected: Selected,
  selection: EraseSelection,
  erasing: EraseFacts,
): Promise<void> {
  const { filter } = selection
  if (filter?.findings === undefined) return
  const sources = [...selected.keys()]
  // Erased records are gone, so all records of the partitions are examined for signs of a mistake,
  // and not only a sample.
  const all = proofSearchesOf(sources, {
    includesDeleted: true,
    isolation: 'read_uncommitted',
  }).selected
  await refuseMistakes(filter, { all, early: all, selected: searchOf(sources, selection) }, erasing)
}

/** Returns a refusal that names its topic, with `nextSteps` added to its hint. */
function inTopic(topic: string, error: Refusal, nextSteps: string): Refusal {
  const hint = error.hint === undefined ? nextSteps : `${error.hint}. As it is, ${nextSteps}`
  // The message of a WrongRecordsError already names the partition.
  if (error instanceof WrongRecordsError) return new WrongRecordsError(error.message, { hint })
  return new InvalidArgumentError(`in ${topic}, ${error.message}`, { hint })
}

/**
 * Returns the advice on how to proceed after some topics were refused. It lists all the other
 * topics, because the RE2 expression of `--topic` cannot exclude one.
 */
function adviceAfterRefusal(refused: readonly string[], others: readonly string[]): string {
  const own = refused.length === 1 ? 'needs a command of its own' : 'need commands of their own'
  const nextSteps = `${namesText(refused)} ${own}`
  if (others.length === 0) return nextSteps
  const values = others.every(isValidTopicName) ? [others.join(',')] : others
  const flags = values.map((it) => `--topic ${shellQuoted(it)}`).join(' ')
  return `${nextSteps}; for the other topics, give ${flags}`
}
