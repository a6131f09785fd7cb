/** Looks for mistakes in the filters of an erasure, after the search and before any change. */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { Decoding } from '../../sources/read/decoding.ts'
import { type Erasing, refuseMistakes } from '../../sources/read/mistaken-conditions/check.ts'
import { lookAhead } from '../../sources/read/mistaken-conditions/look-ahead.ts'
import { findUntried, refuseUnparsed } from '../../sources/read/mistaken-conditions/unparsed.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { checkSelectingAll } from './erase-all.ts'
import { type EraseSelection, searchOf } from './erase-search.ts'
import type { OffsetSet } from './offset-set.ts'

/** The offsets that each partition loses. */
type Selected = ReadonlyMap<RecordSource, OffsetSet>

interface FilterFindings {
  /** The partitions in which no selected value is JSON. */
  readonly unparsed: ReadonlySet<RecordSource>
  /** One for each topic that loses every record. */
  readonly notes: readonly string[]
}

/**
 * Each topic is judged by itself too, because `status != paid` would empty a topic without that field, and `id = '5'` would miss the
 * records of a topic that has numbers.
 *
 * Throws as {@link refuseUnparsed}, {@link checkSelectingAll} and {@link refuseMistakes}.
 */
export async function checkFilters(
  selected: Selected,
  selection: EraseSelection,
  decoding: Decoding,
): Promise<FilterFindings> {
  const { filter } = selection
  const topics = Map.groupBy(selected, ([{ topic }]) => topic)
  const isPart = topics.size > 1
  const forEachTopic = async (
    check: (own: Selected, topic: string) => Promise<void>,
  ): Promise<void> => {
    for (const [topic, own] of topics) {
      try {
        await check(new Map(own), topic)
      } catch (error) {
        throw isPart && error instanceof InvalidArgumentError ? inTopic(error, topic) : error
      }
    }
  }

  const unparsed = new Set<RecordSource>()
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
  if (isPart) await refuseMistakesIn(selected, selection, { selectsAll: false })
  const notes: string[] = []
  await forEachTopic(async (own, topic) => {
    const hasMatches = own.values().some(({ runCount }) => runCount > 0)
    const note = hasMatches ? await checkSelectingAll(own, selection) : undefined
    await refuseMistakesIn(own, selection, { selectsAll: note !== undefined, isPart })
    if (note !== undefined) notes.push(isPart ? `in ${topic}, ${note}` : note)
  })
  return { unparsed, notes }
}

async function refuseMistakesIn(
  selected: Selected,
  selection: EraseSelection,
  erasing: Erasing,
): Promise<void> {
  const { filter } = selection
  if (filter?.findings === undefined) return
  const sources = [...selected.keys()]
  // What is erased is gone, so every record of the partitions is asked for the signs of a mistake.
  const all = lookAhead(sources, { includesDeleted: true, isolation: 'read_uncommitted' }).selected
  await refuseMistakes(filter, { all, early: all, selected: searchOf(sources, selection) }, erasing)
}

function inTopic({ message, hint }: InvalidArgumentError, topic: string): InvalidArgumentError {
  const ways = [hint, `or give ${topic} a command of its own`].filter((it) => it !== undefined)
  return new InvalidArgumentError(`in ${topic}, ${message}`, { hint: ways.join('; ') })
}
