/**
 * The entry of `--latest-per-key`. A pass is one ordered walk over a partition's records. The first
 * pass over each partition only finds the offsets of the latest records
 * (read/latest/latest-record-chooser.ts), and the passes that the command opens deliver the records at
 * those offsets.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import {
  type LatestChoice,
  type LatestOptions,
  LatestRecordChooser,
} from './latest-record-chooser.ts'
import type { ReadEvent, PartitionPass } from '../partition/listing-pass.ts'
import { derivedSource, type PartitionSource, type SourceSelection } from '../partition-source.ts'
import { ChosenOffsets } from '../selection/chosen-offsets.ts'
import {
  indexFrom,
  offsetAt,
  type OffsetList,
  offsetListOf,
} from '../../base/collections/offset-list.ts'
import type { LatestJob } from './latest-keys.ts'
import type { OutputJob } from '../pieces/piece-cut.ts'
import type { RecordWindow } from '../selection/record-window.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { chainedSource } from '../chained-source.ts'
import { missedTombstones } from '../../sources/losses/mirror-omissions.ts'
import { isBatchDamage } from '../damage.ts'
import type { JoinedPart, JoinedReader } from '../partition/joined-reader.ts'
import { memoized } from '../../base/collections/memoized.ts'

/**
 * Wraps sources so that each partition reads as a table: of each key, only the record with the
 * highest offset is delivered. A deleted key is left out, unless the filter asks for tombstones.
 * All passes over a partition deliver the offsets that its first pass has found.
 *
 * Without `skipDamaged`, damage is thrown before the first record, because the damage may hide a
 * later record of any key.
 *
 * @param inPieces wraps the sources so that worker threads make the first passes
 */
export function latestSources(
  sources: readonly PartitionSource[],
  options: LatestOptions,
  inPieces?: (sources: readonly PartitionSource[], job: OutputJob) => readonly PartitionSource[],
): PartitionSource[] {
  const keepsTombstones = options.selection.filter?.options.tombstones === true
  const { keyDecoder, newTableCheck } = options.decoding
  const listsKeyless = newTableCheck !== undefined
  const job: LatestJob = {
    kind: 'latest',
    keepsTombstones,
    listsKeyless,
    keyDecoder,
    seed: randomUUID(),
    comparedTopics: topicsWithSeveralPartitions(sources),
  }
  const inWorkers = inPieces?.(sources, job)
  const chooserOf = memoized((topic: string) => new LatestRecordChooser(topic, job, options))
  const byLog = Map.groupBy(sources, ({ joined }) => joined?.reader)
  const choices = new Map<JoinedReader | PartitionSource, Promise<LatestChoice>>()
  return sources.map((source, index) => {
    // `joined` is present for one of several named segment files that are read as one log. They
    // share one first pass.
    const { joined } = source
    const log = joined?.reader ?? source
    const chooseOnce = (
      { filter, onStop }: SourceSelection,
      isWanted: () => boolean,
    ): Promise<LatestChoice> => {
      const known = choices.get(log)
      // If the files of one log share a first pass that has found damage, the first file reports
      // it, and the others have no records.
      if (known !== undefined) return joined ? known.catch(withoutRecords) : known
      if (source.partitionDir !== undefined)
        missedTombstones(source.partitionDir).forEach(options.onOmission)
      const all = joined ? wholeLog(joined.reader, byLog.get(joined.reader) ?? [], options) : source
      const forFirstPass = joined ? all : (inWorkers?.[index] ?? source)
      const choice = chooserOf(source.topic).choose({
        source: all,
        forFirstPass,
        filter,
        onStop,
        isWanted,
      })
      choices.set(log, choice)
      return choice
    }
    return derivedSource(source, {
      open: (selection) =>
        new LatestPass(source, selection, async (isWanted) => {
          const choice = await chooseOnce(selection, isWanted)
          return joined ? { ...choice, offsets: offsetsOfFile(choice.offsets, joined) } : choice
        }),
    })
  })
}

/** Returns the topics of which more than one partition is read. */
function topicsWithSeveralPartitions(sources: readonly PartitionSource[]): Set<string> {
  const byTopic = [...Map.groupBy(sources, ({ topic }) => topic)]
  const isSeveral = (own: PartitionSource[]): boolean =>
    own.some((it) => it.partition !== own[0]?.partition)
  return new Set(byTopic.filter(([, own]) => isSeveral(own)).map(([topic]) => topic))
}

/**
 * Returns one source for all named files of a log, because they share one table. It also notes the
 * gaps between the files.
 */
function wholeLog(
  reader: JoinedReader,
  files: readonly PartitionSource[],
  options: LatestOptions,
): PartitionSource {
  const gaps = reader.gapsText(options.selection)
  if (gaps !== undefined) options.onNote(`${gaps}, where a key may have a later record`)
  const [first, ...others] = files.toSorted((a, b) =>
    Number((a.joined?.file.segment ?? 0n) - (b.joined?.file.segment ?? 0n)),
  )
  assert(first !== undefined)
  return { ...chainedSource([first, ...others]), name: reader.log.whole.name }
}

/** Narrows the latest offsets of a whole log to those in one of its named files. */
function offsetsOfFile(offsets: OffsetList, { reader, file }: JoinedPart): OffsetList {
  const { from, to = MAX_INT64 } = reader.log.spanOf(file) ?? { from: 0n, to: 0n }
  return { ...offsets, from: indexFrom(offsets, from), to: indexFrom(offsets, to) }
}

function withoutRecords(error: unknown): LatestChoice {
  if (!isBatchDamage(error)) throw error
  return { offsets: offsetListOf(), hasNotedDamage: true }
}

/**
 * A pass that delivers the latest records. The first pass runs inside the first call of `next`, and
 * not in `open`, so that `close` can stop it.
 */
class LatestPass implements PartitionPass {
  readonly #source: PartitionSource
  readonly #selection: SourceSelection
  readonly #choose: (isWanted: () => boolean) => Promise<LatestChoice>
  #hasNotedDamage = false
  #pass: PartitionPass | undefined
  #isClosed = false

  constructor(
    source: PartitionSource,
    selection: SourceSelection,
    choose: (isWanted: () => boolean) => Promise<LatestChoice>,
  ) {
    this.#source = source
    this.#selection = selection
    this.#choose = choose
  }

  get isDone(): boolean {
    return this.#pass?.isDone === true
  }

  next(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    if (this.#pass === undefined) return this.#begin()
    const event = this.#pass.next()
    return event instanceof Promise
      ? event.then((it) => this.#unlessReported(it))
      : this.#unlessReported(event)
  }

  async #begin(): Promise<ReadEvent | undefined> {
    const { offsets, hasNotedDamage } = await this.#choose(() => !this.#isClosed)
    this.#hasNotedDamage = hasNotedDamage
    const { last, ...selection } = this.#selection
    if (offsets.from >= offsets.to || last === 0) return undefined
    const startAt =
      (last === undefined ? undefined : offsetAt(offsets, offsets.to - last)) ?? selection.startAt
    this.#pass = await this.#source.open({
      ...selection,
      startAt,
      chosen: new ChosenOffsets(offsets),
    })
    if (!this.#isClosed) return this.next()
    this.#pass.close()
    return undefined
  }

  nextWindow(): RecordWindow | undefined {
    return this.#pass?.nextWindow()
  }

  /** Filters out the notes and the damage that the first pass has already reported. */
  #unlessReported(event: ReadEvent | undefined): ReadEvent | undefined {
    if (event === undefined || ['batch', 'cut', 'passed'].includes(event.kind)) return event
    if (event.kind === 'omission' && event.cause === 'overtaken') return event
    // A note is new only if it reports a broker's change. Other reports are new unless the first
    // pass has reported damage.
    if (event.kind === 'note' ? event.isOfChange : !this.#hasNotedDamage) return event
    // A repeated torn tail just ends the pass. Any other repeated report becomes an empty `passed`
    // event, at which the consumer asks again.
    return event.kind === 'tail' ? undefined : { kind: 'passed', bytes: 0 }
  }

  refresh(): void {
    // A table cannot be followed, so there is nothing to refresh.
  }

  close(): void {
    this.#isClosed = true
    this.#pass?.close()
  }
}
