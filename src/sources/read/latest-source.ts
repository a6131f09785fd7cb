import assert from 'node:assert/strict'
import { yieldToEventLoop } from '../operation.ts'
import type { RecordFilter } from './filter.ts'
import { KeySchemas } from './key-schemas.ts'
import { SharedKeys } from './latest-key-sample.ts'
import type { ReadEvent, SourcePass } from './record-pass.ts'
import { derivedSource, type RecordSource, type SourceSelection } from './record-source.ts'
import { ChosenOffsets } from './chosen-offsets.ts'
import { indexFrom, offsetAt, type OffsetList, offsetListOf } from './offset-list.ts'
import type { LatestJob } from './latest-keys.ts'
import type { OutputJob } from './pieces/cut.ts'
import type { RecordWindow } from './record-window.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { groupBy } from '../../base/collections/group-by.ts'
import { chainedSource } from './chained-source.ts'
import { isDamage } from './damage.ts'
import type { JoinedPart, JoinedReader } from './joined-reader.ts'
import { memoized } from '../../base/collections/memoized.ts'

export interface LatestOptions {
  /** Its range decides which record of a key is the latest, even if the source is later opened with a smaller one. */
  readonly selection: SourceSelection
  readonly skipDamaged: boolean
  readonly onNote: (text: string, isDamage: boolean) => void
  readonly signal?: AbortSignal | undefined
}

/** What the first passes over the partitions of one topic learn about its keys. */
interface TopicKeys {
  readonly keySchemas: KeySchemas
  readonly sharedKeys: SharedKeys
}

/** The result of the first pass. It is kept until the end, because a reader may make several passes. */
interface Choice {
  readonly offsets: OffsetList
  readonly hasNotedDamage: boolean
}

/**
 * Each partition as a table: of each key, only the record with the highest offset. A deleted key is left out, unless the filter asks
 * for tombstones. A first pass finds the offsets, and all later passes read the same ones.
 *
 * Without `skipDamaged`, damage is thrown before the first record, because any record may have a successor behind it.
 *
 * @param inPieces lets workers make the first passes
 */
export function latestSources(
  sources: readonly RecordSource[],
  options: LatestOptions,
  keyDecoder?: string,
  inPieces?: (sources: readonly RecordSource[], job: OutputJob) => readonly RecordSource[],
): RecordSource[] {
  const keepsTombstones = options.selection.filter?.options.tombstones === true
  const job: LatestJob = { kind: 'latest', keepsTombstones, keyDecoder }
  const forFirstPass = inPieces?.(sources, job)
  const keysOf = memoized((topic: string): TopicKeys => ({
    keySchemas: new KeySchemas(topic, keyDecoder),
    sharedKeys: new SharedKeys(topic),
  }))
  const byLog = groupBy(sources, ({ joined }) => joined?.reader)
  const choices = new Map<JoinedReader | RecordSource, Promise<Choice>>()
  return sources.map((source, index) => {
    const { joined } = source
    const log = joined?.reader ?? source
    const chooseOnce = (
      filter: RecordFilter | undefined,
      isWanted: () => boolean,
    ): Promise<Choice> => {
      const known = choices.get(log)
      // The first file reports the damage, and the others then have no records.
      if (known !== undefined) return joined ? known.catch(withoutRecords) : known
      const all = joined
        ? wholeLog(joined.reader, byLog.get(joined.reader) ?? [], options)
        : (forFirstPass?.[index] ?? source)
      const choice = choose(all, filter, { ...options, job }, keysOf(source.topic), isWanted)
      choices.set(log, choice)
      return choice
    }
    return derivedSource(source, {
      open: (selection) =>
        new LatestPass(source, selection, async (isWanted) => {
          const choice = await chooseOnce(selection.filter, isWanted)
          return joined ? { ...choice, offsets: offsetsOfFile(choice.offsets, joined) } : choice
        }),
    })
  })
}

/** The files of one log share one table. Notes the gaps between them. */
function wholeLog(
  reader: JoinedReader,
  files: readonly RecordSource[],
  options: LatestOptions,
): RecordSource {
  const gaps = reader.gapsText(options.selection)
  if (gaps !== undefined) options.onNote(`${gaps}, where a key may have a later record`, false)
  const [first, ...others] = files.toSorted((a, b) =>
    Number((a.joined?.file.segment ?? 0n) - (b.joined?.file.segment ?? 0n)),
  )
  assert(first !== undefined)
  return { ...chainedSource([first, ...others]), name: reader.log.whole.name }
}

function offsetsOfFile(offsets: OffsetList, { reader, file }: JoinedPart): OffsetList {
  const { from, to = MAX_INT64 } = reader.log.spanOf(file) ?? { from: 0n, to: 0n }
  return { ...offsets, from: indexFrom(offsets, from), to: indexFrom(offsets, to) }
}

function withoutRecords(error: unknown): Choice {
  if (!isDamage(error)) throw error
  return { offsets: offsetListOf(), hasNotedDamage: true }
}

async function choose(
  source: RecordSource,
  filter: RecordFilter | undefined,
  { selection, skipDamaged, onNote, signal, job }: LatestOptions & { readonly job: LatestJob },
  { keySchemas, sharedKeys }: TopicKeys,
  isWanted: () => boolean,
): Promise<Choice> {
  const { readLatestKeys } = await import('./latest-keys.ts')
  let hasNotedDamage = false
  const pass = await source.open({ ...selection, last: undefined, filter: filter?.ofKeys() })
  const keys = await readLatestKeys(pass, source, job, {
    skipDamaged,
    signal,
    yieldToEventLoop,
    isWanted,
    onNote: (text, isDamage) => {
      hasNotedDamage ||= isDamage
      onNote(text, isDamage)
    },
  })
  signal?.throwIfAborted()
  if (keys === undefined) return { offsets: offsetListOf(), hasNotedDamage }
  const { offsets, keylessCount, tellingKeys, sample } = keys
  for (const key of tellingKeys) keySchemas.see(Buffer.from(key))
  if (keylessCount > 0) {
    const records = keylessCount === 1 ? 'a record' : `${keylessCount} records`
    onNote(`--latest-per-key left out ${records} without a key in ${source.name}`, false)
  }
  for (const note of [keySchemas.takeNote(), sharedKeys.add(source.partition, sample)])
    if (note !== undefined) onNote(note, false)
  return { offsets, hasNotedDamage }
}

/** The first pass runs inside the first `next`, and not in `open`, so that `close` can end it. */
class LatestPass implements SourcePass {
  readonly #source: RecordSource
  readonly #selection: SourceSelection
  readonly #choose: (isWanted: () => boolean) => Promise<Choice>
  #hasNotedDamage = false
  #pass: SourcePass | undefined
  #isClosed = false

  constructor(
    source: RecordSource,
    selection: SourceSelection,
    choose: (isWanted: () => boolean) => Promise<Choice>,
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

  /** What the first pass has reported is not reported again. */
  #unlessReported(event: ReadEvent | undefined): ReadEvent | undefined {
    if (event === undefined || ['batch', 'cut', 'passed'].includes(event.kind)) return event
    if (event.kind === 'note' ? event.isOfChange : !this.#hasNotedDamage) return event
    return event.kind === 'tail' ? undefined : { kind: 'passed', bytes: 0 }
  }

  refresh(): void {
    // A table is not followed.
  }

  close(): void {
    this.#isClosed = true
    this.#pass?.close()
  }
}
