import { renderTable } from '../../src/render/table.ts'
import { formatted } from '../../scripts/formatted.ts'
import { compareAll, LIMIT_MB, memoryRows, ROWS, type Comparison } from './rows.ts'
import { EMBEDDED_WORKS, PEER_PACKAGES, STORES } from './embedded.ts'
import {
  caseOf,
  figureOf,
  spreadOfCase,
  UNITS,
  type GroupResult,
  type Machine,
  type Results,
} from './results.ts'
import { median, spreadOf, threeDigits, twoDigits, type Spread } from './statistics.ts'
import { serviceRows } from './service.ts'

/** Columns, then lines of cells. */
export interface Cells {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
  /** How many columns at the beginning are text, to the left. */
  readonly texts: number
}

export function spread({ median, lowest, highest }: Spread, unit: string): string {
  return `${threeDigits(median)} [${threeDigits(lowest)} to ${threeDigits(highest)}] ${unit}`
}

export function reached(isReached: boolean | undefined): string {
  return isReached === undefined ? '–' : isReached ? 'yes' : 'no'
}

/** `at least 5 ×`, `at most 30 ms`. */
function targetOf({ row, unit }: Comparison): string {
  const { target, compare } = row
  if (target === undefined) return '–'
  const times = compare === 'difference' || compare === 'itself' ? ` ${unit}` : ' ×'
  return 'atLeast' in target
    ? `at least ${target.atLeast}${times}`
    : `at most ${target.atMost}${times}`
}

function ratioOf({ row, ratio, unit }: Comparison): string {
  const isPlain = row.compare === 'difference' || row.compare === 'itself'
  return isPlain ? `${threeDigits(ratio)} ${unit}` : `${twoDigits(ratio)} ×`
}

function comparisons(results: Results): Cells {
  return {
    head: ['row', 'work', 'against', 'kafkats', 'peer', 'ratio', 'of CPU', 'target', 'reached'],
    texts: 3,
    rows: compareAll(results).map((each) => [
      each.row.id,
      each.row.work,
      each.row.against,
      spread(each.kafkats, each.unit),
      each.peer === undefined ? '–' : spread(each.peer, each.unit),
      ratioOf(each),
      each.cpuRatio === undefined ? '–' : `${twoDigits(each.cpuRatio)} ×`,
      targetOf(each),
      reached(each.isReached),
    ]),
  }
}

function memory(results: Results): Cells {
  const { bytes, bigBytes } = results.data
  return {
    head: [
      'work',
      `${gib(bytes)}: MB`,
      `${gib(bigBytes)}: MB`,
      `below ${LIMIT_MB} MB and the same`,
    ],
    texts: 1,
    rows: memoryRows(results).map(({ what, megabytes, bigMegabytes, isReached }) => [
      what,
      threeDigits(megabytes),
      bigMegabytes === undefined ? '–' : threeDigits(bigMegabytes),
      reached(isReached),
    ]),
  }
}

function gib(bytes: number): string {
  return bytes === 0 ? 'more' : `${threeDigits(bytes / 2 ** 30)} GiB`
}

function limits(results: Results): Cells {
  const group = results.groups['limits']
  const loopback = results.groups['stream-drop']
  const of = (from: GroupResult | undefined, prefix: string, note = ''): string[][] =>
    Object.entries(from?.cases ?? {})
      .filter(([name]) => name.startsWith(prefix))
      .map(([, { what, samples }]) => [
        `${what}${note}`,
        spread(spreadOf(samples.map((sample) => figureOf(sample, 'rate'))), UNITS.rate),
        threeDigits(median(samples.map((sample) => figureOf(sample, 'cpu')))),
      ])
  return {
    head: ['limit', 'rate', UNITS.cpu],
    texts: 1,
    rows: [...of(group, ''), ...of(loopback, 'c-', ' to a loopback socket, reader discards')],
  }
}

/**
 * The rows that the page shows. The others compare kafkats with itself or with C, or repeat what `bench:commands` and
 * `bench:scale` measure; a run prints them all.
 */
const PAGE_ROWS = ['verify-deep', 'dump', 'recover', 'stream-sendfile', 'stream-copy']

/** The median alone, which is what the page shows of a figure. */
export function middle({ median }: Spread, unit: string): string {
  return `${threeDigits(median)} ${unit}`
}

function pageComparisons(results: Results): Cells {
  const shown = compareAll(results).filter(({ row }) => PAGE_ROWS.includes(row.id))
  return {
    head: ['work', 'peer', 'kafkats', "peer's figure", 'times as fast'],
    texts: 2,
    rows: shown.map(({ row, kafkats, peer, unit, ratio }) => [
      row.work,
      row.against,
      middle(kafkats, unit),
      peer === undefined ? '–' : middle(peer, unit),
      twoDigits(ratio),
    ]),
  }
}

/** @param withTargets a run prints them, and the page does not */
function embedded(results: Results, withTargets = false): Cells {
  const rows = EMBEDDED_WORKS.map(({ id, work, load, target, peer }) => {
    const rates = Object.keys(STORES).map((store) => {
      const ms = spreadOfCase(results, 'embedded', `${id}-${store}`, 'time')?.median ?? Number.NaN
      return (1000 * load.records) / ms
    })
    const [own = Number.NaN, ...peers] = rates
    const ratio = own / Math.max(...peers)
    const figures = [
      ...rates.map((rate) => threeDigits(Number(rate.toPrecision(3)))),
      twoDigits(ratio),
    ]
    const rival = rates[Object.keys(STORES).indexOf(peer ?? '')] ?? Math.max(...peers)
    const goal = peer === undefined ? String(target) : `${target} of ${STORES[peer]}`
    return [work, ...figures, ...(withTargets ? [goal, reached(own / rival >= target)] : [])]
  })
  const head = ['records a second', ...Object.values(STORES), 'times as fast as the better peer']
  return { head: [...head, ...(withTargets ? ['target', 'reached'] : [])], texts: 1, rows }
}

function service(results: Results, withTargets = false): Cells {
  const count = withTargets ? 3 : 2
  const rows = serviceRows(results).map((row) => row.slice(0, count))
  return { head: ['work', 'cost', 'target'].slice(0, count), texts: 1, rows }
}

function embeddedMemory(results: Results): string[] {
  return (caseOf(results, 'embedded-memory', 'big-kafkats')?.samples ?? []).map(
    (sample) =>
      `Appending ${gib(sample.bytes)} in arrays and reading it took at most ${threeDigits(figureOf(sample, 'memory'))} MB of memory.`,
  )
}

/** The sentence that names the machine of a group, which can be recorded alone. */
function groupMachine(page: string, results: Results, group: string): string[] {
  return otherMachine(page, machineText(results.groups[group]?.machine ?? results.machine))
}

/** `--only` records a group by itself, so the rows of the table can come from another machine than the rest of the results. */
function tableMachines(page: string, results: Results): string[] {
  const machines = ROWS.filter(({ id }) => PAGE_ROWS.includes(id)).map(({ group }) =>
    origin({ machine: results.groups[group]?.machine ?? results.machine }),
  )
  return [...new Set(machines)].flatMap((machine) => otherMachine(page, machine))
}

function embeddedSection(page: string, results: Results): string {
  return [
    markdown(embedded(results)),
    `The peers are ${PEER_PACKAGES.join(' and ').replaceAll('@', ' ')}.`,
    ...groupMachine(page, results, 'embedded'),
    ...embeddedMemory(results),
  ].join('\n\n')
}

export function text({ head, rows, texts }: Cells, width: number): string {
  const align = head.map((_, column) => (column < texts ? 'left' : 'right'))
  const plain = rows.map((row) => row.map((cell) => cell.replaceAll('`', '')))
  return renderTable({ head, rows: plain, align, width })
}

export function markdown({ head, rows, texts }: Cells): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  const rule = head.map((_, column) => (column < texts ? '---' : '---:'))
  return [line(head), line(rule), ...rows.map(line)].join('\n')
}

/** What is printed at the end of a run. */
export function renderText(results: Results, width: number): string {
  const parts = [text(comparisons(results), width)]
  if (results.groups['memory'] !== undefined) parts.push(text(memory(results), width))
  if (results.groups['limits'] !== undefined) parts.push(text(limits(results), width))
  if (results.groups['embedded'] !== undefined) parts.push(text(embedded(results, true), width))
  if (results.groups['service'] !== undefined) parts.push(text(service(results, true), width))
  return [...parts, ...embeddedMemory(results)].join('\n\n')
}

export function machineText(machine: Pick<Machine, 'cores' | 'processor' | 'node'>): string {
  return `${machine.cores} cores (${machine.processor}) with Node ${machine.node}`
}

/** The machine on which the figures were recorded, and the release of Kafka that ran on it. */
export function origin({ machine }: Pick<Results, 'machine'>): string {
  return `${machineText(machine)} and Kafka ${machine.kafka}`
}

const USUAL_MACHINE = /^Unless a table names another machine, it was measured on (.*)\.$/m

/** The sentence that names the machine of a table. There is none if the page names it for all. */
export function otherMachine(page: string, machine: string): string[] {
  const usual = USUAL_MACHINE.exec(page)?.[1] ?? ''
  const isUsual = usual === machine || usual.startsWith(`${machine} and Kafka `)
  return isUsual ? [] : [`Measured on ${machine}.`]
}

/** What stands between the marks of a page, by the name of the mark. */
export function sectionsOf(page: string, results: Results): Readonly<Record<string, string>> {
  return {
    embedded: embeddedSection(page, results),
    service: [markdown(service(results)), ...groupMachine(page, results, 'service')].join('\n\n'),
    table: [markdown(pageComparisons(results)), ...tableMachines(page, results)].join('\n\n'),
  }
}

/** {@link fillPage} with what `bench:peers` has measured. */
export function renderPage(page: string, results: Results): Promise<string> {
  return fillPage(page, 'bench:peers', sectionsOf(page, results))
}

/**
 * A page whose text between `<!-- MARK NAME -->` and `<!-- /MARK -->` is replaced, laid out as `npm run format` would.
 * Throws for a name that there is not, and for a page without any mark.
 */
export async function fillPage(
  page: string,
  mark: string,
  sections: Readonly<Record<string, string>>,
): Promise<string> {
  let count = 0
  const filled = page.replace(
    new RegExp(`(<!-- ${mark} ([\\w-]+) -->\\n)[\\s\\S]*?(<!-- /${mark} -->)`, 'g'),
    (_, begin: string, name: string, end: string) => {
      const section = sections[name]
      if (section === undefined) throw new Error(`there is no section "${name}"`)
      count++
      return `${begin}\n${section}\n\n${end}`
    },
  )
  if (count === 0) throw new Error('the page has no marks')
  return formatted('page.md', filled)
}
