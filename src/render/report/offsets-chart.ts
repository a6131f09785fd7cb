import type { PartitionPicture } from '../../operations/report/partition-picture.ts'
import type { TransactionSpans } from '../../operations/report/picture-sums.ts'
import type { PartitionOffsets } from '../../operations/summary/offsets.ts'
import { formatCount, formatLogOffsets, formatOffsets, plural } from '../format.ts'
import {
  block,
  damageLegend,
  damageLine,
  figure,
  OffsetScale,
  percent,
  rowName,
  segmentTitle,
} from './charts.ts'
import { type Html, markup } from './html.ts'

const ROW_GAP = 24
const SEGMENT_HEIGHT = 14
const EPOCH_HEIGHT = 18
const SPAN_HEIGHT = 7
const SPAN_STEP = 9
/** Transactions that overlap are drawn below each other, in at most this many rows. */
const MAX_SPAN_ROWS = 8
const AXIS_HEIGHT = 22
const FIRST_ROW = 16

interface Span {
  readonly first: bigint
  readonly last: bigint
  readonly kind: 'commit' | 'abort' | 'open'
  readonly title: string
}

/**
 * Draws a partition's segments, leader epochs and transactions along an axis of offsets, for the
 * HTML page of the `report` command.
 */
export function offsetsChart(picture: PartitionPicture, offsets: PartitionOffsets): Html {
  const { segments, epochs, transactions } = picture
  const start = segments[0]?.baseOffset ?? offsets.logStartOffset
  const end = offsets.logEndOffset
  const scale = new OffsetScale(start, end)
  const content: Html[] = []
  let y = FIRST_ROW
  content.push(rowName('segments', y - 5))
  for (const segment of segments) {
    content.push(
      block({
        start: scale.at(segment.baseOffset),
        end: scale.at(segment.endOffset),
        y,
        height: SEGMENT_HEIGHT,
        kind: 'segment',
        title: segmentTitle(segment),
      }),
    )
  }
  y += SEGMENT_HEIGHT + ROW_GAP
  if (epochs.length > 0) {
    content.push(rowName('leader epochs', y - 5))
    for (const [i, { epoch, startOffset, endOffset }] of epochs.entries()) {
      if (endOffset <= startOffset) continue
      content.push(
        block({
          start: scale.at(startOffset),
          end: scale.at(endOffset),
          y,
          height: EPOCH_HEIGHT,
          kind: i % 2 === 0 ? 'epoch' : 'epoch odd',
          title: `Leader epoch ${epoch}: ${formatLogOffsets(startOffset, endOffset)}`,
          label: String(epoch),
        }),
      )
    }
    y += EPOCH_HEIGHT + ROW_GAP
  }
  if (transactions !== undefined) {
    const rows = rowsOf(spansOf(transactions, end))
    content.push(rowName('transactions', y - 5))
    for (const row of rows) {
      for (const { first, last, kind, title } of row) {
        const [from, to] = [scale.at(first), scale.at(last + 1n)]
        content.push(
          block({ start: from, end: to, y, height: SPAN_HEIGHT, kind: `span ${kind}`, title }),
        )
      }
      y += SPAN_STEP
    }
    y += ROW_GAP - SPAN_STEP
  }
  const axisY = y - ROW_GAP / 2
  const marks = marksOf(offsets)
  content.push(...marks.map((mark) => markLine(mark, scale, axisY)))
  const damage = picture.damage.filter(({ offset }) => offset !== undefined)
  content.push(
    ...damage.map(({ offset = 0n, finding }) => damageLine(scale.at(offset), axisY, finding)),
  )
  content.push(markup`<line class="axis" x1="0" x2="100%" y1="${axisY}" y2="${axisY}"/>`)
  content.push(...scale.axis(axisY + 14))
  return figure({
    title: 'Offsets',
    label: labelOf(picture, offsets),
    height: axisY + AXIS_HEIGHT,
    content,
    note: markup`${damageLegend(damage.map(({ finding }) => finding))}${transactions && transactionsNote(transactions)}${marks.map(({ text }) => markup`<p class="legend"><i class="line"></i>${text}</p>`)}`,
  })
}

interface Mark {
  readonly offset: bigint
  readonly text: string
}

/**
 * Returns the offsets below the log end at which consumers stop: the high watermark and the last
 * stable offset.
 */
function marksOf({ lastStableOffset, highWatermark, logEndOffset }: PartitionOffsets): Mark[] {
  const marks: Mark[] = []
  if (highWatermark < logEndOffset) {
    const text = `High watermark ${formatCount(highWatermark)}: consumers stop here.`
    marks.push({ offset: highWatermark, text })
  }
  if (lastStableOffset < highWatermark) {
    const text = `Last stable offset ${formatCount(lastStableOffset)}: consumers with read_committed stop here.`
    marks.push({ offset: lastStableOffset, text })
  }
  return marks
}

function markLine({ offset, text }: Mark, scale: OffsetScale, height: number): Html {
  const x = percent(scale.at(offset))
  return markup`<line class="mark" x1="${x}" x2="${x}" y1="0" y2="${height}"><title>${text}</title></line>`
}

function spansOf({ open, longest }: TransactionSpans, logEndOffset: bigint): Span[] {
  const completed = longest.map(({ producerId, firstOffset, lastOffset, outcome }): Span => {
    const what = outcome === 'commit' ? 'Committed' : 'Aborted'
    const title = `${what}: ${formatOffsets(firstOffset, lastOffset)}, producer ${producerId}`
    return { first: firstOffset, last: lastOffset, kind: outcome, title }
  })
  const running = open.map(({ producerId, firstOffset }): Span => {
    const title = `Open since offset ${firstOffset}, producer ${producerId}`
    return { first: firstOffset, last: logEndOffset - 1n, kind: 'open', title }
  })
  return [...running, ...completed]
}

/**
 * Puts each span into the first row in which it overlaps no other. Spans that fit nowhere share the
 * last row.
 */
function rowsOf(spans: readonly Span[]): readonly (readonly Span[])[] {
  const rows: { readonly spans: Span[]; end: bigint }[] = []
  for (const span of [...spans].sort((a, b) => Number(a.first - b.first))) {
    let row = rows.find(({ end }) => end < span.first)
    if (row === undefined && rows.length === MAX_SPAN_ROWS) row = rows.at(-1)
    if (row === undefined) rows.push((row = { spans: [], end: -1n }))
    row.spans.push(span)
    if (span.last > row.end) row.end = span.last
  }
  return rows.map((row) => row.spans)
}

function transactionsNote({ open, committed, aborted, longest }: TransactionSpans): Html {
  const all = committed + aborted
  const drawn = longest.length < all ? ` The ${formatCount(longest.length)} longest are drawn.` : ''
  return markup`<p class="legend"><i class="commit"></i>${formatCount(committed)} committed <i class="abort"></i>${formatCount(aborted)} aborted <i class="open"></i>${formatCount(open.length)} open.${drawn}</p>`
}

function labelOf(
  { segments, epochs, transactions }: PartitionPicture,
  offsets: PartitionOffsets,
): string {
  const { logStartOffset, logEndOffset } = offsets
  const count = segments.reduce((sum, each) => sum + each.segments, 0)
  const parts = [plural(count, 'segment'), plural(epochs.length, 'leader epoch')]
  if (transactions !== undefined) {
    const { committed, aborted, open } = transactions
    parts.push(
      `${formatCount(committed)} committed, ${formatCount(aborted)} aborted and ${formatCount(open.length)} open transactions`,
    )
  }
  return `The log, ${formatLogOffsets(logStartOffset, logEndOffset)}: ${parts.join(', ')}`
}
