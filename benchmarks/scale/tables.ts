import { UNITS } from '../peers/results.ts'
import { twoDigits } from '../peers/statistics.ts'
import {
  fillPage,
  markdown,
  middle,
  origin,
  otherMachine,
  spread,
  text,
  type Cells,
} from '../peers/tables.ts'
import { directorySection, directoryText } from './directory-table.ts'
import { compareSweep, measuredSweeps, type ScaleResults } from './results.ts'
import { SWEEPS, type Sweep } from './sweeps.ts'

const MARK = 'bench:scale'
const NOT_MEASURED =
  'Not measured yet. `npm run build && npm run bench:scale -- --record` measures it.'

function times(ratio: number | undefined): string {
  return ratio === undefined ? '–' : twoDigits(ratio)
}

function cellsOf(results: ScaleResults, sweep: Sweep): Cells {
  return {
    head: ['what', sweep.axis, 'kafkats', 'Kafka', 'times as fast', 'of CPU'],
    texts: 2,
    rows: compareSweep(results, sweep).map(({ panel, step, kafkats, kafka, ratio, cpuRatio }) => [
      panel.title,
      step.label,
      spread(kafkats, UNITS[panel.figure]),
      kafka === undefined ? '–' : spread(kafka, UNITS[panel.figure]),
      times(ratio),
      times(cpuRatio),
    ]),
  }
}

/** The page has medians, and leaves the percentiles to the plots. */
function pageCellsOf(results: ScaleResults, sweep: Sweep): Cells {
  const rows = compareSweep(results, sweep).filter(
    ({ panel, step }) =>
      panel.figure !== 'p99' && sweep.listedElsewhere?.[panel.work] !== step.label,
  )
  const hasSeveralWorks = new Set(rows.map(({ panel }) => panel.work)).size > 1
  return {
    head: [sweep.axis, 'kafkats', 'times as fast', 'by CPU'],
    texts: 1,
    rows: rows.map(({ panel, step, kafkats, ratio, cpuRatio }) => [
      hasSeveralWorks ? `${panel.title}, ${step.label}` : step.label,
      middle(kafkats, UNITS[panel.figure]),
      times(ratio),
      times(cpuRatio),
    ]),
  }
}

/** What is printed at the end of a run. */
export function renderScaleText(results: ScaleResults, width: number): string {
  return measuredSweeps(results)
    .map((sweep) => `${sweep.title}\n\n${text(cellsOf(results, sweep), width)}`)
    .concat(directoryText(results, width) ?? [])
    .join('\n\n')
}

/** A page between whose marks are the plot and the table of each sweep. @param results undefined before the first recording */
export function renderScalePage(page: string, results: ScaleResults | undefined): Promise<string> {
  const shown = SWEEPS.map((sweep): [string, string] => {
    if (results?.groups[sweep.id] === undefined) return [sweep.id, NOT_MEASURED]
    const plot = `![${sweep.title}](scale/${sweep.id}.svg)`
    const machine = origin({ machine: results.groups[sweep.id]?.machine ?? results.machine })
    return [
      sweep.id,
      [plot, markdown(pageCellsOf(results, sweep)), ...otherMachine(page, machine)].join('\n\n'),
    ]
  })
  const directory = (results && directorySection(page, results)) ?? NOT_MEASURED
  return fillPage(page, MARK, { ...Object.fromEntries(shown), directory })
}
