import { LATENCY_SHARES, type Results } from './results.ts'
import { median } from './statistics.ts'

const WIDTH = 860
const BAR_HEIGHT = 14
/** Where elements may begin, below the title. */
export const TOP = 58
const LABELS = 190

/** Readable on light and on dark pages, as the reader's system has it. */
const STYLE = `
    text { font: 12px system-ui, sans-serif; fill: #1f2328 }
    .title { font-size: 15px; font-weight: 600 }
    .quiet { fill: #59636e }
    .grid { stroke: #d1d9e0; stroke-width: 1 }
    .mark { stroke: #1f2328; stroke-width: 1.5 }
    .ours { fill: #2a6fc9 } .theirs { fill: #aab4bf } .short { fill: #c2571a }
    .line-ours { stroke: #2a6fc9; stroke-width: 2.5; fill: none } .line-theirs { stroke: #c2571a; stroke-width: 2.5; fill: none }
    .dot-ours { fill: #2a6fc9 } .dot-theirs { fill: #c2571a }
    @media (prefers-color-scheme: dark) {
      text { fill: #e6edf3 } .quiet { fill: #9198a1 } .grid { stroke: #3d444d } .mark { stroke: #e6edf3 }
      .ours { fill: #5b9bf0 } .theirs { fill: #59636e } .short { fill: #ef8a4c }
      .line-ours { stroke: #5b9bf0 } .line-theirs { stroke: #ef8a4c } .dot-ours { fill: #5b9bf0 } .dot-theirs { fill: #ef8a4c }
    }
  `

function escape(text: string): string {
  return text
    .replaceAll('`', '')
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
}

function px(value: number): string {
  return String(Math.round(value * 10) / 10)
}

export function text(
  x: number,
  y: number,
  content: string,
  options: { readonly anchor?: 'start' | 'middle' | 'end'; readonly class?: string } = {},
): string {
  const { anchor = 'start', class: name } = options
  const attribute = name === undefined ? '' : ` class="${name}"`
  return `<text x="${px(x)}" y="${px(y)}" text-anchor="${anchor}"${attribute}>${escape(content)}</text>`
}

function line(x1: number, y1: number, x2: number, y2: number, name: string): string {
  return `<line x1="${px(x1)}" y1="${px(y1)}" x2="${px(x2)}" y2="${px(y2)}" class="${name}"/>`
}

function bar(x: number, y: number, width: number, name: string): string {
  return `<rect x="${px(x)}" y="${px(y)}" width="${px(Math.max(1, width))}" height="${BAR_HEIGHT}" rx="2" class="${name}"/>`
}

/** A whole plot of {@link WIDTH}, whose elements are below its title. */
export function svg(title: string, height: number, elements: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="${escape(title)}">`,
    `  <style>${STYLE}</style>`,
    ...[text(16, 24, title, { class: 'title' }), ...elements].map((element) => `  ${element}`),
    '</svg>',
    '',
  ].join('\n')
}

/** Two bars for one thing, and what is written behind each. */
export interface Pair {
  readonly what: string
  readonly ours: { readonly value: number; readonly label: string }
  readonly theirs: { readonly value: number; readonly label: string }
}

const PAIR_PITCH = 44

export function heightOfPairs(count: number): number {
  return count * PAIR_PITCH
}

/** Bars from the left, one pair below the other, all of one scale. */
export function pairs(top: number, all: readonly Pair[]): string[] {
  const most = Math.max(...all.flatMap(({ ours, theirs }) => [ours.value, theirs.value]))
  const scale = (WIDTH - LABELS - 250) / most
  return all.flatMap(({ what, ours, theirs }, index) => {
    const y = top + index * PAIR_PITCH
    const below = y + BAR_HEIGHT
    const behind = (value: number): number => LABELS + value * scale + 6
    return [
      text(LABELS - 10, y + 18, what, { anchor: 'end' }),
      bar(LABELS, y, ours.value * scale, 'ours'),
      text(behind(ours.value), y + 11, ours.label),
      bar(LABELS, below + 2, theirs.value * scale, 'theirs'),
      text(behind(theirs.value), below + 13, theirs.label, { class: 'quiet' }),
    ]
  })
}

/** Two curves over one horizontal axis; the vertical one is logarithmic. */
export interface Curves {
  readonly top: number
  /** Of the plot without the labels below it. */
  readonly height: number
  /** Where the values are: from 0 at the left to 1 at the right. */
  readonly steps: readonly { readonly at: number; readonly label: string }[]
  /** Below the labels of the steps. */
  readonly axis?: string | undefined
  /** Beside the steps of the vertical axis. */
  readonly unit?: string | undefined
  /** One value for each step; undefined for what was not measured. */
  readonly ours: Curve
  readonly theirs: Curve
}

interface Curve {
  readonly name: string
  readonly values: readonly (number | undefined)[]
}

const CURVES_LEFT = 76
const CURVES_RIGHT = WIDTH - 100
/** Between the edges of the plot and the first and the last value. */
const INSET = 10

export function curves({ top, height, steps, axis, unit, ours, theirs }: Curves): string[] {
  const bottom = top + height
  const marks = marksAround([...ours.values, ...theirs.values].filter((each) => each !== undefined))
  const [low = 1, high = 1] = [marks[0], marks.at(-1)].map((mark) => Math.log10(mark ?? 1))
  const y = (value: number): number => bottom - ((Math.log10(value) - low) / (high - low)) * height
  const x = (at: number): number =>
    CURVES_LEFT + INSET + at * (CURVES_RIGHT - CURVES_LEFT - 2 * INSET)
  const elements = marks.flatMap((mark) => [
    line(CURVES_LEFT, y(mark), CURVES_RIGHT, y(mark), 'grid'),
    text(CURVES_LEFT - 8, y(mark) + 4, labelOf(mark, unit), { anchor: 'end', class: 'quiet' }),
  ])
  for (const { at, label } of steps)
    elements.push(text(x(at), bottom + 20, label, { anchor: 'middle', class: 'quiet' }))
  const middle = (CURVES_LEFT + CURVES_RIGHT) / 2
  if (axis !== undefined)
    elements.push(text(middle, bottom + 40, axis, { anchor: 'middle', class: 'quiet' }))
  ;[ours, theirs].forEach(({ name, values }, index) => {
    const color = index === 0 ? 'ours' : 'theirs'
    const points = steps.flatMap(({ at }, step) => {
      const value = values[step]
      return value === undefined ? [] : [[px(x(at)), px(y(value))] as const]
    })
    const path = points.map((point) => point.join(',')).join(' ')
    elements.push(`<polyline points="${path}" class="line-${color}"/>`)
    for (const [cx, cy] of points)
      elements.push(`<circle cx="${cx}" cy="${cy}" r="3.5" class="dot-${color}"/>`)
    const last = values.findLastIndex((value) => value !== undefined)
    const [own, other] = [values, index === 0 ? theirs.values : ours.values].map((each) =>
      y(each[last] ?? 10 ** low),
    )
    if (own === undefined || other === undefined) return
    const isAbove = own < other || (own === other && index === 0)
    // Where the curves end near one another the names keep apart; one that ends early has its name off the other curve.
    const isEarly = last < steps.length - 1
    const apart = isEarly ? 14 : Math.abs(own - other) < 16 ? 8 : 0
    elements.push(text(x(steps[last]?.at ?? 1) + INSET, own + 4 + (isAbove ? -apart : apart), name))
  })
  return elements
}

/** Values of a logarithmic axis around all those given: powers of ten, and twice and five times each if there were few. */
function marksAround(values: readonly number[]): number[] {
  const [least, most] = [Math.min(...values), Math.max(...values)]
  const [low, high] = [Math.floor(Math.log10(least)), Math.ceil(Math.log10(most))]
  const powers = Array.from({ length: high - low + 1 }, (_, i) => 10 ** (low + i))
  if (powers.length > 3) return powers
  const marks = powers.flatMap((power) => [power, 2 * power, 5 * power])
  const first = marks.findLastIndex((mark) => mark <= least)
  return marks.slice(
    first,
    Math.max(
      first + 1,
      marks.findIndex((mark) => mark >= most),
    ) + 1,
  )
}

/** `0.05 ms`, `20 s`, `2,000`: all digits of one of {@link marksAround}. */
function labelOf(mark: number, unit: string | undefined): string {
  if (unit === 'ms' && mark >= 1000) return labelOf(mark / 1000, 's')
  const digits = mark.toLocaleString('en-US', { maximumSignificantDigits: 1 })
  return unit === undefined ? digits : `${digits} ${unit}`
}

/** How long single appends take, slowest to the right; undefined if that was not measured. */
export function plotLatency(results: Results): string | undefined {
  const group = results.groups['append']?.cases
  const [ours = [], theirs = []] = (['kafkats', 'kafka'] as const).map((name) => {
    const samples = group?.[name]?.samples ?? []
    return LATENCY_SHARES.map((_, index) =>
      median(samples.flatMap(({ latencyMs }) => latencyMs?.[index] ?? [])),
    )
  })
  if ([...ours, ...theirs].some((value) => !Number.isFinite(value) || value <= 0)) return undefined
  const height = 250
  const steps = LATENCY_SHARES.map((share, index) => ({
    at: index / (LATENCY_SHARES.length - 1),
    label: share === 1 ? 'all' : `${Number((share * 100).toFixed(2))} %`,
  }))
  return svg(
    'Appending one ready batch of 16 KB',
    TOP + height + 52,
    curves({
      ...{ top: TOP, height, steps, axis: 'so many appends took no longer', unit: 'ms' },
      ours: { name: 'kafkats', values: ours },
      theirs: { name: 'Kafka (JVM)', values: theirs },
    }),
  )
}

/** File names below docs/performance, and what they hold. */
export function plotsOf(results: Results): Readonly<Record<string, string>> {
  const latency = plotLatency(results)
  return latency === undefined ? {} : { 'append-latency.svg': latency }
}
