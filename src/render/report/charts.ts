/**
 * Draws the SVG charts of the HTML page of the `report` command. Horizontal positions are
 * percentages and heights are pixels, so that a chart fits any width without distorting its text.
 * Each chart has a label that says in words what it shows. The two d3 packages draw SVG without a
 * DOM, so a report needs no script.
 */
import { shortList } from '../../base/text/short-list.ts'
import { scaleLinear, scaleUtc } from 'd3-scale'
import { area, curveStepAfter } from 'd3-shape'
import type {
  DamageMark,
  IndexDensity,
  SegmentBlock,
} from '../../operations/report/partition-picture.ts'
import type { RateStats } from '../../operations/summary/record-rate.ts'
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatOffsets,
  formatTime,
  plural,
} from '../format.ts'
import { type Html, markup } from './html.ts'
import type { Finding } from '../../sources/finding.ts'
import { basename } from 'node:path'

const PERCENT = 100
/**
 * The minimum width of a block, in percent, that has room for a label. Narrow screens need
 * {@link ROOMY_LABEL_FROM}.
 */
const LABEL_FROM = 4
const ROOMY_LABEL_FROM = 12
/**
 * The distance from the ends of an axis, in percent, within which a label is anchored so that it
 * does not reach beyond them.
 */
const EDGE = 5

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** The largest time that a Date holds. */
const MAX_DATE_MS = 8.64e15

/** Formats a percentage of the width, with at most two decimals. */
export function percent(value: number): string {
  return `${Math.round(value * PERCENT) / PERCENT}%`
}

export function figure(options: {
  readonly title: string
  readonly label: string
  readonly height: number
  readonly content: readonly Html[]
  readonly note?: Html | undefined
}): Html {
  const { title, label, height, content, note } = options
  return markup`<figure><figcaption>${title}</figcaption><svg role="img" width="100%" height="${height}" aria-label="${label}">${content}</svg>${note ?? ''}
  </figure> `
}

/**
 * Draws a block from `start` to `end`, which are percentages. `kind` is its CSS class, `title` its
 * tooltip, and `label` the text on it.
 */
export function block(options: {
  readonly start: number
  readonly end: number
  readonly y: number
  readonly height: number
  readonly kind: string
  readonly title: string
  readonly label?: string
}): Html {
  const { start, end, y, height, kind, title, label } = options
  const width = end - start
  const text =
    label === undefined || width < LABEL_FROM
      ? ''
      : markup`<text class="${width < ROOMY_LABEL_FROM ? 'on roomy' : 'on'}" x="${percent((start + end) / 2)}" y="${y + height / 2 + 4}">${label}</text>`
  return markup`<rect class="${kind}" x="${percent(start)}" y="${y}" width="${percent(width)}" height="${height}"><title>${title}</title></rect>${text}`
}

/** Draws the name of a row, above that row. */
export function rowName(name: string, y: number): Html {
  return markup`<text class="row" x="0" y="${y}">${name}</text>`
}

/** Draws the labels of an axis below a chart. `at` is a percentage of the width. */
export function axis(
  ticks: readonly { readonly at: number; readonly text: string }[],
  y: number,
): Html[] {
  return ticks.map(({ at, text }, i) => {
    const anchor = at < EDGE ? 'start' : at > PERCENT - EDGE ? 'end' : 'middle'
    // Every other label disappears on a narrow screen.
    return markup`<text class="tick${i % 2 === 1 ? ' roomy' : ''}" text-anchor="${anchor}" x="${percent(at)}" y="${y}">${text}</text>`
  })
}

/** Maps the offsets from `start` to `end` to percentages of the width. */
export class OffsetScale {
  readonly #start: bigint
  readonly #scale

  constructor(start: bigint, end: bigint) {
    this.#start = start
    this.#scale = scaleLinear([0, Math.max(1, Number(end - start))], [0, PERCENT]).clamp(true)
  }

  at(offset: bigint): number {
    return this.#scale(Number(offset - this.#start))
  }

  axis(y: number): Html[] {
    const ticks = this.#scale.ticks(6).filter(Number.isInteger)
    return axis(
      ticks.map((tick) => {
        return { at: this.#scale(tick), text: formatCount(this.#start + BigInt(tick)) }
      }),
      y,
    )
  }
}

const SEGMENT_TOP = 1
const SEGMENT_HEIGHT = 30
const DENSITY_TOP = 51
const DENSITY_HEIGHT = 36
/** The numbers of neighbouring cells that {@link mergedCells} may merge into one. */
const CELL_GROUPS = [1, 2, 4, 5, 10, 20]
/** The mean number of index entries that a merged cell should have at least. */
const FEW_ENTRIES = 6

/**
 * Draws the segments side by side, each as wide as its `.log` file is large, and below them the
 * density of the offset index.
 */
export function segmentsChart(
  segments: readonly SegmentBlock[],
  index: IndexDensity,
  damage: readonly DamageMark[] = [],
): Html {
  const bytes = segments.reduce((sum, each) => sum + each.bytes, 0)
  let before = 0
  const blocks = segments.map((segment) => {
    const start = (before / Math.max(1, bytes)) * PERCENT
    before += segment.bytes
    return block({
      start,
      end: (before / Math.max(1, bytes)) * PERCENT,
      y: SEGMENT_TOP,
      height: SEGMENT_HEIGHT,
      kind: 'segment',
      title: segmentTitle(segment),
      label: formatBytes(segment.bytes),
    })
  })
  const count = segments.reduce((sum, each) => sum + each.segments, 0)
  const density = indexText(index, bytes)
  const damageMarks = damage.flatMap(({ position, finding }) =>
    position === undefined ? [] : [{ at: (position / Math.max(1, bytes)) * PERCENT, finding }],
  )
  return figure({
    title: 'Segments, each as wide as its log is large',
    label: `${plural(count, 'segment')} with ${formatBytes(bytes)}${damageMarks.length === 0 ? '' : `, damaged at ${plural(damageMarks.length, 'place')}`}. ${density}`,
    height: DENSITY_TOP + DENSITY_HEIGHT,
    content: [
      ...blocks,
      ...damageMarks.map(({ at, finding }) =>
        damageLine(at, SEGMENT_TOP + SEGMENT_HEIGHT + 6, finding),
      ),
      rowName('offset index', DENSITY_TOP - 6),
      steps(mergedCells(index), { y: DENSITY_TOP, height: DENSITY_HEIGHT, kind: 'density' }),
    ],
    note: markup`${damageLegend(damageMarks.map(({ finding }) => finding))}<p class="legend">${density}</p>`,
  })
}

/**
 * Draws a red line from the top of a chart down to `bottom`.
 *
 * @param at the position in percent of the width
 */
export function damageLine(at: number, bottom: number, finding: Finding): Html {
  return markup`<line class="damage" x1="${percent(at)}" x2="${percent(at)}" y1="-5" y2="${bottom}"><title>${placeText(finding)}: ${finding.message}</title></line>`
}

const MAX_PLACES_NAMED = 3

/** Returns the legend for the red lines of a chart, or undefined if it has none. */
export function damageLegend(findings: readonly Finding[]): Html | undefined {
  const places = [...new Set(findings.map(placeText))]
  if (places.length === 0) return undefined
  const rest = (count: number): string => `; and ${plural(count, 'more place')}`
  return markup`<p class="legend bad"><i class="damage"></i>Damage: ${shortList(places, MAX_PLACES_NAMED, rest, '; ')}.</p>`
}

function placeText({ file, position, offset }: Finding): string {
  const byte = position === undefined ? '' : `, byte ${position}`
  return `${basename(file)}${byte}${offset === undefined ? '' : `, offset ${offset}`}`
}

function indexText({ entries, widestGapBytes }: IndexDensity, bytes: number): string {
  if (entries === 0) return 'The offset indexes have no entries.'
  const spacing = formatBytes(Math.round(bytes / entries))
  return `The offset indexes have ${plural(entries, 'entry', 'entries')}, one every ${spacing}, widest gap ${formatBytes(widestGapBytes)}.`
}

/**
 * Merges neighbouring cells if the index has few entries, because counts of one or two would show
 * only noise.
 */
function mergedCells({ cells, entries }: IndexDensity): readonly number[] {
  const size = CELL_GROUPS.find((each) => entries * each >= FEW_ENTRIES * cells.length) ?? 1
  const groups = Array.from({ length: Math.ceil(cells.length / size) }, (_, i) =>
    cells.slice(i * size, (i + 1) * size),
  )
  return groups.map((group) => group.reduce((sum, count) => sum + count, 0))
}

export function segmentTitle(segment: SegmentBlock): string {
  const { segments, file, baseOffset, endOffset, records, bytes, lastTimestamp } = segment
  const name = segments === 1 ? file : `${formatCount(segments)} segments from ${file}`
  const last = lastTimestamp === null ? '' : `, until ${formatTime(lastTimestamp)}`
  const range = endOffset > baseOffset ? formatOffsets(baseOffset, endOffset - 1n) : 'empty'
  return `${name}: ${range}, ${plural(records, 'record')}, ${formatBytes(bytes)}${last}`
}

/** Draws numbers as a step chart over the whole width. */
export function steps(
  values: readonly number[],
  { y, height, kind }: { readonly y: number; readonly height: number; readonly kind: string },
): Html {
  const scale = scaleLinear([0, Math.max(1, ...values)], [height, 0])
  const path = area<number>()
    .x((_, i) => i)
    .y0(height)
    .y1((value) => Math.round(scale(value) * 10) / 10)
    .curve(curveStepAfter)([...values, values.at(-1) ?? 0])
  return markup`<svg y="${y}" width="100%" height="${height}" viewBox="0 0 ${values.length} ${height}" preserveAspectRatio="none"><path class="${kind}" d="${path ?? ''}" /></svg>`
}

const RATE_HEIGHT = 90
const BAR_GAP = 0.15

/** Draws a bar chart of the number of records in each period. */
export function rateChart({ periodMs, firstTimestamp, records }: RateStats): Html {
  const most = Math.max(...records)
  const first = Number(firstTimestamp)
  const end = first + records.length * periodMs
  const height = scaleLinear([0, most], [0, RATE_HEIGHT])
  const width = PERCENT / records.length
  const period = formatDuration(periodMs)
  const bars = records.flatMap((count, i) => {
    if (count === 0) return []
    const bar = Math.max(1, height(count))
    const title = `${plural(count, 'record')} in ${period} from ${formatTime(firstTimestamp + BigInt(i * periodMs))}`
    return [
      markup`<rect class="bar" x="${percent((i + BAR_GAP / 2) * width)}" y="${Math.round((RATE_HEIGHT - bar) * 10) / 10}" width="${percent((1 - BAR_GAP) * width)}" height="${Math.round(bar * 10) / 10}"><title>${title}</title></rect>`,
    ]
  })
  return figure({
    title: `Records over time from ${formatTime(firstTimestamp)}: at most ${formatCount(most)} in ${period}`,
    label: `Records over time, from ${formatTime(firstTimestamp)} for ${formatDuration(end - first)}, at most ${formatCount(most)} in ${period}`,
    height: RATE_HEIGHT + 20,
    content: [
      ...bars,
      markup`<line class="axis" x1="0" x2="100%" y1="${RATE_HEIGHT}" y2="${RATE_HEIGHT}" />`,
      ...timeAxis(first, end, RATE_HEIGHT + 15),
    ],
  })
}

function timeAxis(first: number, end: number, y: number): Html[] {
  if (end > MAX_DATE_MS) return []
  const scale = scaleUtc([new Date(first), new Date(end)], [0, PERCENT])
  const ticks = scale.ticks(6)
  return axis(
    ticks.map((tick) => ({ at: scale(tick), text: timeLabel(tick, end - first) })),
    y,
  )
}

/** Formats a time with only the parts that change between the labels of an axis. */
function timeLabel(time: Date, spanMs: number): string {
  const text = time.toISOString()
  if (spanMs > 1000 * DAY_MS) return text.slice(0, 'YYYY-MM'.length)
  if (spanMs > 3 * DAY_MS) return text.slice('YYYY-'.length, 'YYYY-MM-DD'.length)
  const clock = text.slice('YYYY-MM-DDT'.length, -1)
  if (spanMs > HOUR_MS / 6) return clock.slice(0, 'HH:MM'.length)
  return spanMs > 10_000 ? clock.slice(0, 'HH:MM:SS'.length) : clock
}
