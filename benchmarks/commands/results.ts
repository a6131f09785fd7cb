import { median, threeDigits, twoDigits } from '../peers/statistics.ts'
import { fillPage, markdown, otherMachine, reached, type Cells } from '../peers/tables.ts'
import { COMMAND_ROWS } from './rows.ts'
import type { CommandRow, Run } from './row.ts'

/** The runs of a row, in the order of the rounds. */
export interface RowResult {
  readonly rows: number
  readonly kafkats: readonly Run[]
  readonly peer: readonly Run[]
  /** See `serial-share.js`. */
  readonly serialShare?: number
}

/** What `results.json` holds. */
export interface CommandResults {
  readonly machine: string
  readonly fileSystem: string
  /** ISO 8601. */
  readonly takenAt: string
  readonly results: Readonly<Record<string, RowResult>>
}

/** The table of medians. The targets are for whoever runs the benchmark, so the page leaves them out. */
export function cellsOf(
  { results }: CommandResults,
  { withTargets = false, chosen = COMMAND_ROWS } = {},
): Cells {
  const hasShares = chosen.some(({ id }) => results[id]?.serialShare !== undefined)
  const percent = (share: number | undefined) =>
    share === undefined ? '–' : `${Math.round(100 * share)}%`
  const rows = chosen.flatMap(({ id, work, peer, belowMegabytes = Infinity }) => {
    const result = results[id]
    if (result === undefined) return []
    const figure = (runs: readonly Run[], name: keyof Run) => median(runs.map((run) => run[name]))
    const by = peer?.by ?? 'CPU'
    const [own, other] = [figure(result.kafkats, by), figure(result.peer, by)]
    const allowed = peer && other * peer.atMost + (peer.plusSeconds ?? 0)
    const megabytes = figure(result.kafkats, 'megabytes')
    const isReached = peer && own <= (allowed ?? 0) && megabytes < belowMegabytes
    return [
      [
        ...[work, peer?.name ?? '–', by],
        ...[threeDigits(own), threeDigits(other), twoDigits(other / own)],
        ...(withTargets ? [threeDigits(other / (allowed ?? NaN)), reached(isReached)] : []),
        threeDigits(megabytes),
        ...(hasShares ? [percent(result.serialShare)] : []),
      ],
    ]
  })
  const figures = [
    'kafkats, s',
    'peer, s',
    'times as fast',
    ...(withTargets ? ['target', 'reached'] : []),
    'MB',
    ...(hasShares ? ['serial'] : []),
  ]
  return { head: ['work', 'peer', 'time', ...figures], texts: 3, rows }
}

function originOf(
  page: string,
  { machine, fileSystem, results }: CommandResults,
  chosen: readonly CommandRow[],
): string {
  const sizes = new Set(chosen.flatMap(({ id }) => results[id]?.rows.toLocaleString('en-US') ?? []))
  const load = `The runs have ${[...sizes].join(' or ')} records, in files on ${fileSystem}.`
  return [load, ...otherMachine(page, machine)].join(' ')
}

/** The pages with tables: the manual has the rows whose peer is another program. */
export const COMMAND_PAGES = ['docs/performance.md', 'benchmarks/README.md']

/** A page with the tables between its marks. */
export function renderCommandsPage(page: string, results: CommandResults): Promise<string> {
  const tableOf = (name: string): string => {
    const chosen = COMMAND_ROWS.filter((row) => tableNameOf(row) === name)
    return `${markdown(cellsOf(results, { chosen }))}\n\n${originOf(page, results, chosen)}`
  }
  return fillPage(page, 'bench:commands', {
    table: tableOf('table'),
    own: tableOf('own'),
    cores: tableOf('cores'),
  })
}

function tableNameOf({ peer, scale }: CommandRow): string {
  if (scale !== undefined) return 'cores'
  return peer === undefined || peer.isOwn === true ? 'own' : 'table'
}
